package streams_test

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/streams"
)

// slowJoin calls sent once a heartbeat of a streams group is on its way, and delays the responses from then on.
type slowJoin struct {
	net.Conn
	test context.Context
	sent func()
	slow atomic.Bool
}

func (c *slowJoin) Write(frame []byte) (int, error) {
	if int16(binary.BigEndian.Uint16(frame[4:])) == kmsg.StreamsGroupHeartbeat.Int16() {
		c.slow.Store(true)
		defer c.sent()
	}
	return c.Conn.Write(frame)
}

func (c *slowJoin) Read(b []byte) (int, error) {
	if c.slow.Load() {
		backoff.Sleep(c.test, 100*time.Millisecond)
	}
	return c.Conn.Read(b)
}

func TestAnApplicationThatStopsWhileItJoinsLeavesNoMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := (&bubble{T: t}).must
		topics := []klamm.Topic{{Name: "in"}, {Name: "out"}}
		broker, err := klamm.Start(t.Context(), klamm.Options{DialerOnly: true, Topics: topics})
		must(err)
		defer broker.Close()

		cl, err := kgo.NewClient(kgo.SeedBrokers(broker.Addr()), kgo.Dialer(broker.Dialer()))
		must(err)
		defer cl.Close()
		admin := kadm.NewClient(cl)
		_, _ = admin.FetchOffsets(t.Context(), "app") // so that the coordinator is ready for the first heartbeat

		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		config := streams.Config{ApplicationID: "app", Brokers: []string{broker.Addr()}, StateDir: t.TempDir()}
		config.Logger = slog.New(slog.DiscardHandler)
		config.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := broker.Dialer()(ctx, network, addr)
			return &slowJoin{Conn: conn, test: t.Context(), sent: stop}, err
		}

		b := streams.NewBuilder()
		streams.From[string, string](b, "in").To("out")
		app, err := streams.New(b, config)
		must(err)
		must(app.Run(ctx))

		groups, err := admin.ListGroups(t.Context())
		must(err)
		if state := groups["app"].State; state != "Empty" {
			t.Errorf("the group is %q", state)
		}
	})
}
