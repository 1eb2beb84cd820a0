package flow

import (
	"context"
	"errors"
	"slices"
)

// Sink consumes a source. A sink of your own acquires what it needs, runs the source once into another sink, such as [ForEach],
// and cleans up.
type Sink[T any] func(context.Context, Source[T]) error

// ForEach returns a sink that calls f for one element after another. An element is finished when f returns nil for it.
//
//go:noinline
func ForEach[T any](f func(context.Context, T) error) Sink[T] {
	return func(ctx context.Context, s Source[T]) error {
		return execute(ctx, func(ctx context.Context, r *run) error {
			return guard(func() error {
				return s.run(ctx, r, func(e element[T]) error {
					err := f(ctx, e.value)
					if err == nil {
						e.finish()
					}
					return err
				})
			})
		})
	}
}

// ToChan returns a sink that sends to a channel, and does not close it. An element is finished when it is sent.
func ToChan[T any](ch chan<- T) Sink[T] {
	return ForEach(func(ctx context.Context, value T) error { return send(ctx, ch, value) })
}

// Via returns a sink that passes its elements through a flow to another sink.
func Via[A, B any](f Flow[A, B], sink Sink[B]) Sink[A] {
	return func(ctx context.Context, s Source[A]) error { return sink(ctx, f(s)) }
}

// Broadcast returns a sink that gives each element to all sinks, at the pace of the slowest. They run concurrently, so they must
// not change what an element refers to. An element is finished when all have finished it. If one sink ends early without an
// error, the source stops, and the others finish what they have.
func Broadcast[T any](sinks ...Sink[T]) Sink[T] {
	return fanOut(slices.Clone(sinks), len(sinks))
}

// Balance returns a sink that gives each element to one sink that is ready for it. The sinks run concurrently, so elements finish
// in any order. If one sink ends early without an error, the source stops, and the others finish what they have.
func Balance[T any](sinks ...Sink[T]) Sink[T] {
	return fanOut(slices.Clone(sinks), 1)
}

// fanOut sends copies of each element: one to each sink, or a single one to a channel that all sinks share.
func fanOut[T any](sinks []Sink[T], copies int) Sink[T] {
	return func(ctx context.Context, s Source[T]) error {
		if len(sinks) == 0 {
			return errors.New("flow: Broadcast or Balance has no sinks; give it at least one")
		}
		return execute(ctx, func(ctx context.Context, r *run) error {
			branches, ctx := r.newGroup(ctx)
			defer branches.stop()
			reading, stopReading := context.WithCancel(ctx)
			defer stopReading()

			channels := make([]chan element[T], copies)
			for i := range channels {
				channels[i] = make(chan element[T])
			}
			for i, sink := range sinks {
				branch := Source[T]{func(ctx context.Context, _ *run, emit func(element[T]) error) error {
					return drain(ctx, channels[i%copies], emit)
				}}
				branches.start(func() error {
					err := sink(ctx, branch)
					if err == nil {
						stopReading()
					}
					return err
				})
			}
			r.report(reading, guard(func() error {
				return s.run(reading, r, func(e element[T]) error {
					e.ack = shareAck(e.ack, copies)
					for _, ch := range channels {
						if err := send(reading, ch, e); err != nil {
							return err
						}
					}
					return nil
				})
			}))
			if ctx.Err() == nil {
				for _, ch := range channels {
					close(ch)
				}
				branches.wg.Wait()
			}
			return nil
		})
	}
}
