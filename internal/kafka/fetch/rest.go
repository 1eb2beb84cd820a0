package fetch

import (
	"context"
	"slices"
	"time"
)

// A broker answers as soon as it has records, so a longer wait delays none. It only ages Batch.At, and keeps new cursors out of
// the request. So a link that has found nothing for a while rests in long requests, and a new cursor interrupts them.

const (
	// restAfter is how long a link must have found nothing before it rests.
	restAfter = 2 * time.Second
	// restingWait is about how long a broker then waits for records.
	restingWait = 2 * time.Second
)

// rest is a long request that is under way.
type rest struct {
	cursors   []*Cursor
	interrupt context.CancelFunc
}

// beginRest returns the context for a long request to a broker, and a function to call when that has ended.
func (f *Fetcher) beginRest(ctx context.Context, broker int32, cursors []*Cursor) (context.Context, func()) {
	ctx, interrupt := context.WithCancel(ctx)

	f.mu.Lock()
	defer f.mu.Unlock()

	f.rests[broker] = rest{cursors, interrupt}
	for _, c := range f.cursors { // one may have arrived since the request was made
		f.admit(c)
	}

	return ctx, func() {
		interrupt()

		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.rests, broker)
	}
}

// admit interrupts the long request to a cursor's broker, unless the cursor is part of it. mu is held.
func (f *Fetcher) admit(c *Cursor) {
	if r, resting := f.rests[c.at.broker()]; resting && c.status.Err == nil && !slices.Contains(r.cursors, c) {
		r.interrupt()
	}
}
