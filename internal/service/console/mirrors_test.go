package console

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/testing/testclient"
)

func TestThePagesOfAMirrorHaveItsLagAndOnRequestItsPartitions(t *testing.T) {
	t.Parallel()
	addr := apptest.Broker(t)
	s := start(t, map[string]string{"bootstrap.servers": addr})
	contains(t, "the empty list", call(s, "GET /mirrors", "").Body.String(), `"total":0`)

	log, _ := mirrors.NewLog(testclient.Connect(t, addr).Config, slog.New(slog.DiscardHandler))
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { log.Run(ctx) })

	m := &mirrors.Stored{Name: "old"}
	status := &mirrors.Status{
		At:     time.Now().Add(time.Hour), // so that it is not outdated on a slow machine
		Listed: true,
		Topics: map[string]mirrors.TopicStatus{"orders": {Ends: []int64{10}, Copied: []int64{7}, Complete: []int64{0}}},
		Groups: []mirrors.GroupDescription{{Name: "billing", State: mirrors.GroupReady, Topics: []string{"orders"}}},
	}
	err := log.Update(ctx, func() ([]statelog.Record, error) {
		return []statelog.Record{
			m.PutMirror(&mirrors.Mirror{Properties: map[string]string{"bootstrap.servers": "kafka1:9092"}}),
			m.PutTopic("orders", &mirrors.Topic{Phase: mirrors.Copying}),
			m.PutStatus(status),
		}, nil
	})
	if err != nil {
		t.Fatal(err)
	}

	contains(t, "the list", call(s, "GET /mirrors", "").Body.String(), `"source":"kafka1:9092"`, `"lag":3`, `"topics":1`)
	contains(t, "the mirror", call(s, "GET /mirror?name=old", "").Body.String(), `"partitions":null`, `"state":"ready"`)
	contains(t, "the topic", call(s, "GET /mirror?name=old&topic=orders", "").Body.String(), `"end":10,"copied":7`)

	if body := call(s, "GET /mirror?name=old&topic=other", "").Body.String(); !strings.Contains(body, "not found") {
		t.Errorf("a topic that is not mirrored is %s", body)
	}
}
