// Package stages runs the long-lived parts of a process and stops them in order.
package stages

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Group runs stages concurrently, each with its own context, and stops them in the reverse order of their start.
// One goroutine starts and stops them.
type Group struct {
	ctx   context.Context // not canceled with the caller's context, as stages end in order
	list  []*stage
	fail  chan struct{}
	once  sync.Once
	first atomic.Pointer[error]
}

type stage struct {
	name   string
	cancel context.CancelFunc
	ended  chan struct{}
	err    error
}

// NewGroup returns an empty group. Stages inherit the values of ctx, but not its cancellation.
func NewGroup(ctx context.Context) *Group {
	return &Group{ctx: context.WithoutCancel(ctx), fail: make(chan struct{})}
}

// Start starts a stage. If it ends with an error, Failed is closed.
func (g *Group) Start(name string, run func(context.Context) error) {
	ctx, cancel := context.WithCancel(g.ctx)
	s := &stage{name: name, cancel: cancel, ended: make(chan struct{})}
	g.list = append(g.list, s)
	go func() {
		defer close(s.ended)
		if s.err = run(ctx); s.err != nil {
			err := fmt.Errorf("%s: %w", name, s.err)
			g.first.CompareAndSwap(nil, &err)
			g.once.Do(func() { close(g.fail) })
		}
	}()
}

// Stop ends the stage with that name, if it was started.
func (g *Group) Stop(name string) {
	for _, s := range g.list {
		if s.name == name {
			s.cancel()
			<-s.ended
		}
	}
}

// CancelOnFailure returns a context that ends with ctx, and also when a stage has ended with an error.
func (g *Group) CancelOnFailure(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		select {
		case <-g.fail:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// Failed returns a channel that is closed when a stage has ended with an error.
func (g *Group) Failed() <-chan struct{} { return g.fail }

// Err returns the first error that a stage ended with, or nil.
func (g *Group) Err() error {
	if e := g.first.Load(); e != nil {
		return *e
	}
	return nil
}

// Abandon asks all stages to end, and does not wait for them. It returns the first error that a stage ended with.
func (g *Group) Abandon() error {
	for _, s := range slices.Backward(g.list) {
		s.cancel()
	}
	return g.Err()
}

// StopAll ends all stages, the last one first, and returns the first error that a stage ended with.
func (g *Group) StopAll() error {
	for _, s := range slices.Backward(g.list) {
		s.cancel()
		<-s.ended
	}
	return g.Err()
}
