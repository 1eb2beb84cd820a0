// Package flow moves values from sources to sinks with back-pressure, as Akka Streams does: a slow sink slows its source down, and
// every buffer has a limit. The packages kafka and websocket connect topics and WebSockets.
//
//	words := flow.FromSeq(strings.FieldsSeq(text)).Filter(isLong)
//	err := flow.Batch(words, 100, time.Second).To(ctx, flow.ForEach(save))
//
// An operator that keeps the type is a method, and one that brings a new type is a function. Operators only describe the work.
// [Source.To], [Source.All] and [Source.Collect] run it, and return when all its goroutines have ended. The first error or panic
// ends the run, and so does the end of its context. The functions that you pass should return when their context ends.
//
// A source such as a topic learns which of its elements are finished. An element is finished when the sink has handled everything
// that was made of it, or when an operator has dropped it on purpose. Whatever is in between when a run ends stays unfinished.
package flow

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
)

// Functions that return closures are marked go:noinline where every user of a Source reaches them. Otherwise the
// compiler copies the closures into each caller and each wrapper of a method, for each type of elements.

// Source describes a sequence of elements. It can run any number of times, and each run starts it again. The zero value is not
// a valid source.
type Source[T any] struct {
	// run calls emit for each element, always on the calling goroutine. It returns nil only if the sequence is complete, and
	// returns the errors of emit unchanged.
	run func(ctx context.Context, r *run, emit func(element[T]) error) error
}

// Flow is a reusable chain of operators. Call it to apply it to a source, or put it in front of a sink with [Via].
type Flow[A, B any] func(Source[A]) Source[B]

// Reader is one run of a source of your own. See [Open].
type Reader[T any] interface {
	// Read waits for the next element, and returns io.EOF after the last. ack may be nil. Otherwise it is called once if the
	// element is finished: before Close, in any order, and from any goroutine.
	Read(ctx context.Context) (value T, ack func(), err error)
	// Close is called when the whole run has ended, however it ended.
	Close() error
}

// Open returns a source that calls open at the start of each run, and reads from the result.
//
//go:noinline
func Open[T any](open func(context.Context) (Reader[T], error)) Source[T] {
	return Source[T]{func(ctx context.Context, r *run, emit func(element[T]) error) error {
		reader, err := open(ctx)
		if err != nil {
			return err
		}
		r.atEnd(reader.Close)
		for ctx.Err() == nil {
			value, ack, err := reader.Read(ctx)
			if err == io.EOF { // A wrapped io.EOF reports a failure, such as a broken connection.
				break
			}
			if err != nil {
				return err
			}
			if err := emit(element[T]{value, ack}); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	}}
}

// Of returns a source of the given values.
//
//go:noinline
func Of[T any](values ...T) Source[T] {
	return FromSeq(slices.Values(values))
}

// FromSeq returns a source of the values of an iterator. A run cannot end while the iterator blocks: use [FromChan] or [Open] for
// values that you have to wait for.
//
//go:noinline
func FromSeq[T any](seq iter.Seq[T]) Source[T] {
	return FromSeq2(func(yield func(T, error) bool) {
		seq(func(value T) bool { return yield(value, nil) })
	})
}

// FromSeq2 is [FromSeq] for an iterator that can fail. Its first error ends the run.
//
//go:noinline
func FromSeq2[T any](seq iter.Seq2[T, error]) Source[T] {
	return Source[T]{func(ctx context.Context, _ *run, emit func(element[T]) error) error {
		for value, err := range seq {
			if err != nil {
				return err
			}
			if ctx.Err() != nil {
				break
			}
			if err := emit(element[T]{value: value}); err != nil {
				return err
			}
		}
		return context.Cause(ctx)
	}}
}

// FromChan returns a source that receives from a channel until it is closed.
func FromChan[T any](ch <-chan T) Source[T] {
	return Source[T]{func(ctx context.Context, _ *run, emit func(element[T]) error) error {
		return drain(ctx, ch, func(value T) error { return emit(element[T]{value: value}) })
	}}
}

// To runs the source into a sink. It returns nil when the sink has finished the last element. Otherwise it returns the first
// error, a [*PanicError], or the cause of the end of ctx.
//
//go:noinline
func (s Source[T]) To(ctx context.Context, sink Sink[T]) error {
	return guard(func() error { return sink(ctx, s) })
}

// Collect runs the source, and returns its elements. After an error, it returns the elements so far.
func (s Source[T]) Collect(ctx context.Context) ([]T, error) {
	var values []T
	err := s.To(ctx, ForEach(func(_ context.Context, value T) error {
		values = append(values, value)
		return nil
	}))
	return values, err
}

// All returns an iterator that runs the source. If the run fails, the last pair has the error. An element is finished when the
// loop goes on to the next, so the element at which you leave the loop stays unfinished.
//
//go:noinline
func (s Source[T]) All(ctx context.Context) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		left := false
		err := execute(ctx, func(ctx context.Context, r *run) (err error) {
			defer func() {
				// A panic in the body of the loop belongs to the caller.
				if !left {
					err = recovered(recover(), err)
				}
			}()
			return s.run(ctx, r, func(e element[T]) error {
				left = true
				if !yield(e.value, nil) {
					return errors.New("flow: the loop has ended")
				}
				left = false
				e.finish()
				return nil
			})
		})
		if err != nil && !left {
			var zero T
			yield(zero, err)
		}
	}
}

// invalid returns a source that fails, for an operator with a wrong argument.
//
//go:noinline
func invalid[T any](format string, args ...any) Source[T] {
	err := fmt.Errorf("flow: "+format, args...)
	return Source[T]{func(context.Context, *run, func(element[T]) error) error { return err }}
}
