package flow

import (
	"context"
	"errors"
)

// Filter keeps the elements for which keep returns true. The others are finished.
//
//go:noinline
func (s Source[T]) Filter(keep func(T) bool) Source[T] {
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		return s.run(ctx, r, func(e element[T]) error {
			if keep(e.value) {
				return emit(e)
			}
			e.finish()
			return nil
		})
	}}
}

// Take ends the source after n elements.
//
//go:noinline
func (s Source[T]) Take(n int) Source[T] {
	if n <= 0 {
		return Source[T]{func(ctx context.Context, _ *run, _ func(element[T]) error) error { return context.Cause(ctx) }}
	}
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		enough := errors.New("flow: Take has its elements")
		left := n
		err := s.run(ctx, r, func(e element[T]) error {
			if err := emit(e); err != nil {
				return err
			}
			if left--; left == 0 {
				return enough
			}
			return nil
		})
		if errors.Is(err, enough) {
			return nil
		}
		return err
	}}
}

// Map replaces each element with the result of f. For a function that waits or fails, use [MapAsync].
func Map[A, B any](s Source[A], f func(A) B) Source[B] {
	return Source[B]{func(ctx context.Context, r *run, emit func(element[B]) error) error {
		return s.run(ctx, r, func(e element[A]) error { return emit(element[B]{f(e.value), e.ack}) })
	}}
}

// FlatMap replaces each element with any number of elements. It is finished when they all are.
func FlatMap[A, B any](s Source[A], f func(A) []B) Source[B] {
	return Source[B]{func(ctx context.Context, r *run, emit func(element[B]) error) error {
		return s.run(ctx, r, func(e element[A]) error {
			values := f(e.value)
			if len(values) == 0 {
				e.finish()
			}
			ack := shareAck(e.ack, len(values))
			for _, value := range values {
				if ctx.Err() != nil {
					return context.Cause(ctx)
				}
				if err := emit(element[B]{value, ack}); err != nil {
					return err
				}
			}
			return nil
		})
	}}
}

// MapAsync replaces each element with the result of f, and keeps their order. It works on up to parallelism elements at once, each
// on its own goroutine. An error ends the run, and with it the context of the other calls.
func MapAsync[A, B any](s Source[A], parallelism int, f func(context.Context, A) (B, error)) Source[B] {
	if parallelism < 1 {
		return invalid[B]("the parallelism of MapAsync is %d; use 1 or more", parallelism)
	}
	return Source[B]{func(ctx context.Context, r *run, emit func(element[B]) error) error {
		g, ctx := r.newGroup(ctx)
		defer g.stop()
		// The loop below holds one more result than the channel.
		results := make(chan chan element[B], parallelism-1)
		fill(g, s, results, func(e element[A]) error {
			result := make(chan element[B], 1)
			if err := send(ctx, results, result); err != nil {
				return err
			}
			g.start(func() error {
				value, err := f(ctx, e.value)
				if err == nil {
					result <- element[B]{value, e.ack}
				}
				return err
			})
			return nil
		})
		return drain(ctx, results, func(result chan element[B]) error {
			e, ok := receive(ctx, result)
			if !ok {
				return context.Cause(ctx)
			}
			return emit(e)
		})
	}}
}

// Scan replaces each element with the running result of add. Each run starts with initial, so add must not change what initial
// refers to.
func Scan[T, R any](s Source[T], initial R, add func(R, T) R) Source[R] {
	return Source[R]{func(ctx context.Context, r *run, emit func(element[R]) error) error {
		result := initial
		return s.run(ctx, r, func(e element[T]) error {
			result = add(result, e.value)
			return emit(element[R]{result, e.ack})
		})
	}}
}

// Fold is [Scan] with only the final result, which it emits when the source is complete. No element is finished before that
// result is, so Fold keeps a few words of memory for each element of a topic.
func Fold[T, R any](s Source[T], initial R, add func(R, T) R) Source[R] {
	return Source[R]{func(ctx context.Context, r *run, emit func(element[R]) error) error {
		result := initial
		var pending acks
		err := s.run(ctx, r, func(e element[T]) error {
			result = add(result, e.value)
			pending = pending.with(e.ack)
			return nil
		})
		if err != nil {
			return err
		}
		return emit(element[R]{result, pending.joined()})
	}}
}
