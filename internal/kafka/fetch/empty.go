package fetch

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// A response can lack batches for a cursor although its partition goes on. There are three reasons:
//
//   - Other partitions have used up the response. That cannot happen to the first partition of a request.
//   - The broker is loading the records from the store of tiered storage. If the store hangs, no error says so.
//   - Compaction has removed all batches up to the end.

const (
	// examineAfter is how long a cursor gets no batch before the fetcher asks why.
	examineAfter = 200 * time.Millisecond
	// examineInterval is how long it takes to ask again.
	examineInterval = 5 * time.Second
)

// examineEmpty finds out why the cursors of a request that was sent at a time have got no batch.
func examineEmpty(ctx context.Context, broker kmsg.Requestor, cursors []*Cursor, results []result, sent time.Time) {
	hadRoom := !slices.ContainsFunc(results, func(r result) bool { return r.data != nil && len(r.data.RecordBatches) > 0 })
	if !hadRoom {
		cursors = cursors[:1]
	}

	for i, c := range cursors {
		if results[i].err != nil || results[i].redirected {
			continue
		}

		at, isDue := c.dueForExamination(sent)
		if isDue && !c.examine(ctx, broker, at, hadRoom) {
			return // the questions hold up the next fetch, so the other cursors wait for their turn
		}
	}
}

// dueForExamination returns the cursor's position if it has been behind for long enough, and its status is from the request
// that was sent at a time.
func (c *Cursor) dueForExamination(sent time.Time) (_ position, isDue bool) {
	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	if !c.status.At.Equal(sent) || c.examineAt.IsZero() || time.Now().Before(c.examineAt) {
		return position{}, false
	}

	c.examineAt = time.Now().Add(examineInterval)
	return c.at, true
}

// examine delays the cursor if only the store has its next records. If there are none, it moves a cursor with an end past the
// empty offsets, and reports that. hadRoom says that the whole response was empty.
func (c *Cursor) examine(ctx context.Context, broker kmsg.Requestor, at position, hadRoom bool) (moved bool) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	localStart, err := at.listOffset(ctx, broker, earliestLocal)
	onlyInStore := err == nil && at.next < localStart
	isEmpty := hadRoom && !onlyInStore && !kerr.IsRetriable(err) && !at.mayBeLoading(ctx, broker)

	f := c.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case c.at != at: // it has moved meanwhile
	case onlyInStore && c.delayed == nil:
		c.delay(&StoreError{Offset: at.next, LocalStart: localStart, Since: time.Now(), Silent: true}, time.Now())
	case isEmpty && c.end != noEnd:
		// The cursor's end may come from a former leader. The response proves only that nothing precedes this leader's end.
		c.at.seek(min(c.end, c.status.End))
		c.examineAt = time.Time{}
		cadence.Wake(c.ready)
		return true
	}

	return false
}
