package tier

import (
	"context"
	"sync"
)

// tasks are the engine's goroutines. Requests start some of them, so they can begin at any time until stop.
type tasks struct {
	ctx    context.Context
	cancel context.CancelFunc

	mu      sync.Mutex // orders start and stop
	running sync.WaitGroup
}

func newTasks() *tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &tasks{ctx: ctx, cancel: cancel}
}

// start runs f in a goroutine, unless the engine has stopped.
func (t *tasks) start(f func(ctx context.Context)) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.ctx.Err() == nil {
		t.running.Go(func() { f(t.ctx) })
	}
}

// stop cancels all tasks and waits for them.
func (t *tasks) stop() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()

	t.running.Wait()
}

// detach returns a context with the deadline of ctx, which otherwise ends only when the engine stops.
func (t *tasks) detach(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithDeadline(t.ctx, deadline)
	}
	return context.WithCancel(t.ctx)
}

// withSlot runs f while it holds one of the slots.
func withSlot(ctx context.Context, slots chan struct{}, f func(ctx context.Context) error) error {
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-slots }()

	return f(ctx)
}
