// Package interrupt ends contexts at chosen moments, to test how a function reports that.
package interrupt

import (
	"context"
	"errors"
	"iter"
	"net"
	"sync/atomic"
)

// ErrCause is the cause with which this package ends contexts.
var ErrCause = errors.New("interrupted by the test")

// Dial opens a connection.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// Is reports whether err matches both context.Canceled and ErrCause.
func Is(err error) bool { return errors.Is(err, context.Canceled) && errors.Is(err, ErrCause) }

// Ended returns a context that has ended.
func Ended() context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(ErrCause)
	return ctx
}

// EachWrite yields a context that ends at the first write to a connection of its Dial, then one that ends at the second,
// and so on. It stops once the body of the loop has finished before its context.
func EachWrite(parent context.Context, dial Dial) iter.Seq2[context.Context, Dial] {
	return func(yield func(context.Context, Dial) bool) {
		for last, more := int64(1), true; more; last++ {
			ctx, cancel := context.WithCancelCause(parent)

			var writes atomic.Int64
			onWrite := func() {
				if writes.Add(1) == last {
					cancel(ErrCause)
				}
			}

			more = yield(ctx, observe(dial, onWrite)) && writes.Load() >= last
			cancel(nil)
		}
	}
}

func observe(dial Dial, onWrite func()) Dial {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &observedConn{conn, onWrite}, nil
	}
}

type observedConn struct {
	net.Conn
	onWrite func()
}

// Write calls onWrite first.
func (c *observedConn) Write(p []byte) (int, error) {
	c.onWrite()
	return c.Conn.Write(p)
}
