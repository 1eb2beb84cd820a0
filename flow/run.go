package flow

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
)

// PanicError is the result of a run in which a function has panicked.
type PanicError struct {
	// Value is the argument of panic.
	Value any
	// Stack is the stack trace of the goroutine that panicked.
	Stack string
}

// Error returns the value and the stack trace.
func (e *PanicError) Error() string {
	return fmt.Sprintf("flow: panic: %v\n\n%s", e.Value, e.Stack)
}

// Unwrap returns the value if it is an error, and nil otherwise.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// run is what the stages of one run share.
type run struct {
	cancel context.CancelCauseFunc

	mu       sync.Mutex // guards the fields below
	closers  []func() error
	panicked error
}

// execute calls body in a new run, closes the run's readers, and returns why the run ended.
func execute(ctx context.Context, body func(context.Context, *run) error) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	r := &run{cancel: cancel}
	defer func() {
		cancel(nil)
		for _, closeReader := range slices.Backward(r.closers) {
			err = join(err, guard(closeReader))
		}
	}()
	r.report(ctx, body(ctx, r))
	if cause := context.Cause(ctx); !errors.Is(cause, r.panicked) {
		return join(cause, r.panicked)
	}
	return r.panicked
}

func (r *run) atEnd(f func() error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closers = append(r.closers, f)
}

// report takes the result of a stage that ran with ctx. An error ends the run, unless the stage had been told to stop. A panic
// always does.
func (r *run) report(ctx context.Context, err error) {
	_, isPanic := err.(*PanicError)
	if isPanic {
		r.mu.Lock()
		if r.panicked == nil {
			r.panicked = err
		}
		r.mu.Unlock()
	}
	if isPanic || err != nil && ctx.Err() == nil {
		r.cancel(err)
	}
}

// group is the goroutines of one stage.
type group struct {
	run    *run
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// newGroup returns a group, and the context for its goroutines. The caller must stop the group.
func (r *run) newGroup(ctx context.Context) (*group, context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	return &group{run: r, ctx: ctx, cancel: cancel}, ctx
}

// start calls f on a new goroutine. If it fails, the whole run ends, even if the sink is waiting for something else.
//
//go:noinline
func (g *group) start(f func() error) {
	g.wg.Go(func() {
		err := errors.New("flow: a function called runtime.Goexit")
		defer func() { g.run.report(g.ctx, err) }()
		err = guard(f)
	})
}

func (g *group) stop() {
	g.cancel()
	g.wg.Wait()
}

// feed runs a source in a group, and returns a channel of its elements.
func feed[T any](g *group, s Source[T], capacity int) <-chan element[T] {
	ch := make(chan element[T], capacity)
	fill(g, s, ch, func(e element[T]) error { return send(g.ctx, ch, e) })
	return ch
}

// fill runs a source in a group. It closes ch only if the source is complete, so that a failure never looks like the end.
//
//go:noinline
func fill[T, U any](g *group, s Source[T], ch chan U, emit func(element[T]) error) {
	g.start(func() error {
		err := s.run(g.ctx, g.run, emit)
		if err == nil {
			close(ch)
		}
		return err
	})
}

func send[T any](ctx context.Context, ch chan<- T, value T) error {
	select {
	case ch <- value:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// receive returns false if ch is closed or ctx has ended. The cause of ctx tells which.
func receive[T any](ctx context.Context, ch <-chan T) (value T, ok bool) {
	if ctx.Err() == nil {
		select {
		case value, ok = <-ch:
		case <-ctx.Done():
		}
	}
	return value, ok
}

// drain calls f for each value of ch, until ch is closed.
func drain[T any](ctx context.Context, ch <-chan T, f func(T) error) error {
	for {
		value, ok := receive(ctx, ch)
		if !ok {
			return context.Cause(ctx)
		}
		if err := f(value); err != nil {
			return err
		}
	}
}

// guard calls f, and turns its panic into an error.
func guard(f func() error) (err error) {
	defer func() { err = recovered(recover(), err) }()
	return f()
}

// recovered returns the error for a result of recover, or err if there was no panic.
func recovered(value any, err error) error {
	if value == nil {
		return err
	}
	return &PanicError{Value: value, Stack: string(debug.Stack())}
}

// join is errors.Join, except that it does not wrap a single error.
func join(a, b error) error {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return errors.Join(a, b)
}
