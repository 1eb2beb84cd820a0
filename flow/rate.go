package flow

import (
	"context"
	"errors"
	"time"
)

// Overflow says what a full buffer does with a new element. Dropped elements are finished.
type Overflow int

// The overflow strategies.
const (
	// Backpressure makes the source wait.
	Backpressure Overflow = iota
	// DropOldest drops the element that has waited longest.
	DropOldest
	// DropNew drops the new element.
	DropNew
	// DropBuffer drops all waiting elements.
	DropBuffer
	// Fail ends the run with [ErrOverflow].
	Fail
)

// ErrOverflow ends a run in which a buffer with the strategy [Fail] is full.
var ErrOverflow = errors.New("flow: a buffer is full; enlarge it, speed up the sink, or choose another overflow strategy")

// Buffer runs the source on its own goroutine, up to size elements ahead of the operators that follow.
//
//go:noinline
func (s Source[T]) Buffer(size int, overflow Overflow) Source[T] {
	if size < 1 {
		return invalid[T]("the size of Buffer is %d; use 1 or more", size)
	}
	if overflow < Backpressure || overflow > Fail {
		return invalid[T]("the overflow strategy of Buffer is %d; use a constant such as flow.Backpressure", overflow)
	}
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		g, ctx := r.newGroup(ctx)
		defer g.stop()
		buffer := make(chan element[T], size)
		fill(g, s, buffer, func(e element[T]) error {
			// Only this goroutine adds to the buffer, so room that it finds stays free.
			if len(buffer) == size {
				switch overflow {
				case DropOldest:
					drop(buffer, 1)
				case DropBuffer:
					drop(buffer, size)
				case DropNew:
					e.finish()
					return nil
				case Fail:
					return ErrOverflow
				}
			}
			return send(ctx, buffer, e)
		})
		return drain(ctx, buffer, emit)
	}}
}

// Throttle lets at most n elements pass in any period of the given length, and makes the source wait for the rest. To space
// elements evenly, use 1 for n.
//
//go:noinline
func (s Source[T]) Throttle(n int, period time.Duration) Source[T] {
	if n < 1 || period <= 0 {
		return invalid[T]("the rate of Throttle is %d in %s; both must be positive", n, period)
	}
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		var passed []time.Time // of the last n elements
		return s.run(ctx, r, func(e element[T]) error {
			if len(passed) == n {
				if err := sleep(ctx, period-time.Since(passed[0])); err != nil {
					return err
				}
				passed = passed[1:]
			}
			passed = append(passed, time.Now())
			return emit(e)
		})
	}}
}

// Batch groups elements into slices of 1 to size elements. It waits up to maxWait for a batch to fill. With maxWait 0, it takes
// what has arrived, so batches grow only while the sink is busy. It reads up to size elements ahead of the current batch.
func Batch[T any](s Source[T], size int, maxWait time.Duration) Source[[]T] {
	if size < 1 || maxWait < 0 {
		return invalid[[]T]("Batch has size %d and maxWait %s; use a size of 1 or more, and a maxWait of 0 or more", size, maxWait)
	}
	return Source[[]T]{func(ctx context.Context, r *run, emit func(element[[]T]) error) error {
		g, ctx := r.newGroup(ctx)
		defer g.stop()
		in := feed(g, s, size)
		return drain(ctx, in, func(e element[T]) error {
			waiting, cancel := context.WithTimeout(ctx, maxWait)
			defer cancel()
			var values []T
			var pending acks
			for more := true; more; {
				values = append(values, e.value)
				pending = pending.with(e.ack)
				if len(values) == size {
					break
				}
				select {
				case e, more = <-in:
				default:
					e, more = receive(waiting, in)
				}
			}
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return emit(element[[]T]{values, pending.joined()})
		})
	}}
}

// drop finishes up to n of the oldest elements of a buffer.
func drop[T any](buffer chan element[T], n int) {
	for range n {
		select {
		case e := <-buffer:
			e.finish()
		default:
			return
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}
