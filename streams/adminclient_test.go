package streams_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
)

// countedConn reports once that it was closed.
type countedConn struct {
	net.Conn
	onClose func()
}

func (c countedConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}

// The times are the bubble's.
func TestAnIdleApplicationWithASharedClientKeepsTwoConnections(t *testing.T) {
	inBubble(t, func(b *bubble) {
		admin, err := streams.NewAdminClient(b.config)
		b.must(err)
		b.Cleanup(admin.Close)

		var opened, closed atomic.Int64
		b.config.AdminClient = admin
		b.config.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := b.dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			opened.Add(1)
			return countedConn{conn, sync.OnceFunc(func() { closed.Add(1) })}, nil
		}
		b.startCopying()

		for _, value := range []string{"first", "after a rest"} {
			b.write("in", 0, value)
			b.expect(value)

			<-time.After(15 * time.Second)
			before := opened.Load()
			if open := before - closed.Load(); open != 2 {
				b.Errorf("it has %d connections, and needs one for fetches and one for heartbeats", open)
			}

			<-time.After(time.Minute)
			if n := opened.Load() - before; n > 0 {
				b.Errorf("it has opened %d connections in an idle minute", n)
			}
		}
		b.expectNoWarnings()
	})
}
