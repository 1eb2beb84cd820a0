package main

import (
	"context"
	"strings"
	"testing"
	"time"

	ws "github.com/coder/websocket"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/flow"
	"github.com/klamm/klamm/flow/websocket"
)

func TestARiderCallsACarAndShowsUpInTheStatistics(t *testing.T) {
	ctx := t.Context()
	readUntil := demo.Test(t, func(ctx context.Context, env *demo.Env) error { return run(ctx, env, 5*time.Millisecond) })
	_, url, _ := strings.Cut(strings.TrimSpace(readUntil("The map")), " at ")
	conn, _, err := ws.Dial(ctx, url+"/rider-ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()

	// A position proves that the socket follows the drivers' topic, so it cannot miss the pickup.
	positions := websocket.From[message](conn)
	if _, err := positions.Take(1).Collect(ctx); err != nil {
		t.Fatal(err)
	}
	me := message{ID: "me", point: point{0.25, 0.25}}
	if err := flow.Of(me).To(ctx, websocket.To[message](conn)); err != nil {
		t.Fatal(err)
	}
	mine, err := positions.Filter(func(m message) bool { return m.Rider == me.ID }).Take(1).Collect(ctx)
	if err != nil || len(mine) != 1 || !strings.HasPrefix(mine[0].ID, "driver-") {
		t.Fatalf("got %v, %v", mine, err)
	}
	conn.Close(ws.StatusNormalClosure, "")

	if _, err := demo.Poll(ctx, url+"/state/demand/0,0", func(rows []struct{ Value int }) bool { return rows[0].Value > 0 }); err != nil {
		t.Fatal(err)
	}
	rows, err := demo.Poll(ctx, url+"/state/trips/all", func([]struct{ Value trips }) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	const longest = (2*citySize/stepLength + 2) * secondsPerTick
	if average := rows[0].Value.Seconds / float64(rows[0].Value.Count); average < secondsPerTick || average > longest {
		t.Errorf("the average trip takes %v seconds", average)
	}
}
