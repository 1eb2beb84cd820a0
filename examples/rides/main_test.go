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

// longestTrip is the time from one corner of the city to the opposite one, in seconds.
const longestTrip = (2*citySize/stepLength + 2) * secondsPerTick

// start runs the example until the test ends, and returns its URL.
func start(t *testing.T, tick time.Duration) string {
	readUntil := demo.Test(t, func(ctx context.Context, env *demo.Env) error { return run(ctx, env, tick) })
	_, url, _ := strings.Cut(strings.TrimSpace(readUntil("The map")), " at ")
	return url
}

func TestARiderCallsACarAndShowsUpInTheStatistics(t *testing.T) {
	ctx, url := t.Context(), start(t, 5*time.Millisecond)
	conn, _, err := ws.Dial(ctx, url+"/rider-ws", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseNow()

	// The socket drops positions when it falls behind, so it may miss a whole trip. Then the rider calls another car.
	me := message{ID: "me", point: point{0.25, 0.25}}
	positions := websocket.From[message](conn).Take(20_000).Filter(func(m message) bool { return m.Rider == me.ID })
	var mine []message
	for len(mine) == 0 {
		if err := flow.Of(me).To(ctx, websocket.To[message](conn)); err != nil {
			t.Fatal(err)
		}
		if mine, err = positions.Take(1).Collect(ctx); err != nil {
			t.Fatal(err)
		}
	}
	if !strings.HasPrefix(mine[0].ID, "driver-") {
		t.Errorf("got %v", mine)
	}
	conn.Close(ws.StatusNormalClosure, "")

	if _, err := demo.Poll(ctx, url+"/state/demand/0,0", func(rows []struct{ Value int }) bool { return rows[0].Value > 0 }); err != nil {
		t.Fatal(err)
	}
	rows, err := demo.Poll(ctx, url+"/state/trips/all", func([]struct{ Value trips }) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	if average := rows[0].Value.Seconds / float64(rows[0].Value.Count); average < secondsPerTick || average > longestTrip {
		t.Errorf("the average trip takes %v seconds", average)
	}
}
