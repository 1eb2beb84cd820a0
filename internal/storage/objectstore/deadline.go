package objectstore

import (
	"context"
	"fmt"
	"io"
	"time"
)

const (
	// callTimeout limits a call that carries few bytes, and the wait for the next object of a list.
	callTimeout = 30 * time.Second
	// slowestRate is the rate in bytes per second below which a transfer counts as hanging.
	slowestRate = 512 << 10
)

// Timely gives every call of a store a deadline, so that one that hangs stops nothing for good.
type Timely struct{ Store }

func deadlineFor(ctx context.Context, bytes int64) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, callTimeout+time.Duration(bytes/slowestRate)*time.Second)
}

// Put implements Store.
func (t Timely) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	ctx, cancel := deadlineFor(ctx, size)
	defer cancel()
	return t.Store.Put(ctx, key, body, size)
}

// GetRange implements Store.
func (t Timely) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	ctx, cancel := deadlineFor(ctx, int64(len(into)))
	defer cancel()
	return t.Store.GetRange(ctx, key, offset, into)
}

// Get implements Store.
func (t Timely) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	ctx, cancel := deadlineFor(ctx, 0)
	defer cancel()
	return t.Store.Get(ctx, key, limit)
}

// Delete implements Store.
func (t Timely) Delete(ctx context.Context, key string) error {
	ctx, cancel := deadlineFor(ctx, 0)
	defer cancel()
	return t.Store.Delete(ctx, key)
}

// GetVersion implements Store.
func (t Timely) GetVersion(ctx context.Context, key string, limit int64) ([]byte, string, error) {
	ctx, cancel := deadlineFor(ctx, 0)
	defer cancel()
	return t.Store.GetVersion(ctx, key, limit)
}

// Replace implements Store.
func (t Timely) Replace(ctx context.Context, key, version string, data []byte) error {
	ctx, cancel := deadlineFor(ctx, int64(len(data)))
	defer cancel()
	return t.Store.Replace(ctx, key, version, data)
}

// GetLarge is like Get, but allows as much time as limit bytes need.
func (t Timely) GetLarge(ctx context.Context, key string, limit int64) ([]byte, error) {
	ctx, cancel := deadlineFor(ctx, limit)
	defer cancel()
	return t.Store.Get(ctx, key, limit)
}

// List implements Store. A long list is slow without hanging, so the deadline is for each object.
func (t Timely) List(ctx context.Context, prefix string, visit func(Object) error) error {
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	hanging := time.AfterFunc(callTimeout, cancel)
	defer hanging.Stop()

	err := t.Store.List(limited, prefix, func(o Object) error {
		hanging.Reset(callTimeout)
		return visit(o)
	})
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return fmt.Errorf("the store has not answered for %s: %w", callTimeout, err)
	}
	return err
}
