package flow

import (
	"context"
	"slices"
	"sync/atomic"
)

// Merge returns the elements of all sources as they arrive, and keeps the order within each. It is complete when they all are.
func Merge[T any](sources ...Source[T]) Source[T] {
	if len(sources) == 0 {
		return Of[T]()
	}
	sources = slices.Clone(sources)
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		g, ctx := r.newGroup(ctx)
		defer g.stop()
		merged := make(chan element[T])
		var complete atomic.Int64
		for _, s := range sources {
			g.start(func() error {
				err := s.run(ctx, r, func(e element[T]) error { return send(ctx, merged, e) })
				if err == nil && complete.Add(1) == int64(len(sources)) {
					close(merged)
				}
				return err
			})
		}
		return drain(ctx, merged, emit)
	}}
}

// Zip combines the first elements of two sources, then the second ones, and so on. It is complete when either source is. An
// element without a partner stays unfinished.
func Zip[A, B, C any](a Source[A], b Source[B], combine func(A, B) C) Source[C] {
	return Source[C]{func(ctx context.Context, r *run, emit func(element[C]) error) error {
		g, ctx := r.newGroup(ctx)
		defer g.stop()
		as, bs := feed(g, a, 0), feed(g, b, 0)
		for {
			var x element[A]
			var y element[B]
			// Waiting for both notices the end of one while the other is idle.
			ok := false
			select {
			case x, ok = <-as:
				if ok {
					y, ok = receive(ctx, bs)
				}
			case y, ok = <-bs:
				if ok {
					x, ok = receive(ctx, as)
				}
			case <-ctx.Done():
			}
			if !ok {
				return context.Cause(ctx)
			}
			ack := acks{}.with(x.ack).with(y.ack).joined()
			if err := emit(element[C]{combine(x.value, y.value), ack}); err != nil {
				return err
			}
		}
	}}
}
