package restorepoint

import (
	"fmt"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// grace is how long, besides two intervals, changes may be in no point before the next one is late.
const grace = 10 * time.Second

// tracker is the state that the checkpointer shares with other goroutines: the status of the points, and clients' requests.
type tracker struct {
	mu sync.Mutex
	trackedState
}

type trackedState struct {
	since  time.Time // when this broker began to take points; zero unless it does
	newest *points.Summary
	// currentAt is the last time at which newest is known to have had everything. It comes from time.Now, because a clock
	// that is set back must not hide that the next point is late.
	currentAt time.Time
	taking    *points.Progress
	failure   error
	failedAt  time.Time
	warned    bool
	cleanup   *tiering.Failure

	// archived are the tiered topics with archived objects.
	archived points.Names

	// last is the last point that this checkpointer has stored, and emptiedAt the one that began its chain.
	last      *points.Summary
	emptiedAt points.ID
	wanted    pointRequest
	wantedAt  time.Time
	urgent    bool
}

// pointRequest is what all waiting clients have asked for. ticket is the point that had been begun last when the latest of
// them asked. Only a later point is sure to have that client's earlier writes.
type pointRequest struct {
	point, full bool
	ticket      points.ID
}

func (t *tracker) change(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

func (t *tracker) begin(takes bool) {
	t.change(func() {
		if !takes {
			t.since = time.Time{}
			t.failure = nil
			t.wanted = pointRequest{}
		} else if t.since.IsZero() {
			t.since = time.Now()
		}
	})
}

func (t *tracker) resign() { t.change(func() { t.trackedState = trackedState{} }) }

// found notes the newest complete point in the store, which may be nil. age is the time since it was taken.
func (t *tracker) found(newest *points.Summary, age time.Duration) {
	t.change(func() {
		if newest == nil || t.newest == nil || newest.ID != t.newest.ID {
			t.currentAt = time.Time{}
		}
		if t.newest != nil && (newest == nil || newest.ID < t.newest.ID) && !t.since.IsZero() {
			t.since = time.Now() // somebody has deleted it, so the next one is not late yet
		}
		t.newest = newest
		if newest != nil && t.currentAt.IsZero() {
			t.currentAt = time.Now().Add(-age)
		}
	})
}

func (t *tracker) isCurrent(at time.Time) { t.change(func() { t.currentAt = at }) }

func (t *tracker) foundArchived(topics []string) {
	t.change(func() { t.archived = points.NamesOf(topics) })
}

func (t *tracker) uploading(p *points.Progress) { t.change(func() { t.taking = p }) }

func (t *tracker) failed(err error) { t.change(func() { t.failure, t.failedAt = err, time.Now() }) }

// succeeded reports whether the failure before was logged.
func (t *tracker) succeeded() (warned bool) {
	t.change(func() { warned, t.failure, t.warned = t.warned, nil, false })
	return warned
}

func (t *tracker) stored(point *points.Summary, age time.Duration, emptiedAt points.ID) {
	t.change(func() {
		t.last, t.emptiedAt = point, emptiedAt
		if point.Complete() {
			t.newest, t.currentAt = point, time.Now().Add(-age)
		}
		if t.satisfies(t.wanted) {
			t.wanted = pointRequest{}
		}
	})
}

// cleaned notes the result of a cleanup, and reports whether it is the first failure in a row.
func (t *tracker) cleaned(err error) (first bool) {
	t.change(func() {
		switch first = err != nil && t.cleanup == nil; {
		case err == nil:
			t.cleanup = nil
		case first:
			t.cleanup = &tiering.Failure{Since: time.Now(), Error: reasonOf(err)}
		default:
			t.cleanup = &tiering.Failure{Since: t.cleanup.Since, Error: reasonOf(err)}
		}
	})
	return first
}

// pending returns the request that no point has satisfied yet, or the zero value.
func (t *tracker) pending() (w pointRequest) {
	t.change(func() { w = t.wanted })
	return w
}

// takeNewRequest reports whether a request has arrived since the last call. It need not wait for a retry.
func (t *tracker) takeNewRequest() (urgent bool) {
	t.change(func() { urgent, t.urgent = t.urgent, false })
	return urgent
}

// satisfies reports whether the last point is one that a request asks for. mu is held.
func (t *tracker) satisfies(w pointRequest) bool {
	return t.last != nil && t.last.ID > w.ticket && (!w.full || t.emptiedAt > w.ticket)
}

// pointFor returns the last point if it satisfies a request, or nil.
func (t *tracker) pointFor(w pointRequest) (point *points.Summary) {
	t.change(func() {
		if t.satisfies(w) {
			point = t.last
		}
	})
	return point
}

// noTicket is the ticket of a client that has not reached the checkpointer yet.
const noTicket points.ID = -1

// requestPoint records a client's request, and reports whether it is new. latest is the point that was begun last.
func (t *tracker) requestPoint(q *points.CreateQuery, latest points.ID) (c *points.Creation, fresh bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	w := pointRequest{point: true, full: q.Full, ticket: latest}
	if q.Ticket != nil && *q.Ticket != noTicket {
		w.ticket = min(*q.Ticket, latest)
	}
	if t.satisfies(w) {
		return &points.Creation{Ticket: w.ticket, Point: t.last}, false
	}

	all := pointRequest{point: true, full: w.full || t.wanted.full, ticket: max(w.ticket, t.wanted.ticket)}
	if fresh = all != t.wanted; fresh {
		t.wanted, t.wantedAt, t.urgent = all, time.Now(), true
	}

	c = &points.Creation{Ticket: w.ticket, Progress: t.taking}
	if t.failure != nil && t.failedAt.After(t.wantedAt) {
		c.Failure = reasonOf(t.failure)
	}
	return c, fresh
}

// unsaved returns for how long there may have been changes that no point has. mu is held.
func (t *tracker) unsaved(now time.Time) time.Duration {
	switch {
	case !t.currentAt.IsZero():
		return max(0, now.Sub(t.currentAt))
	case !t.since.IsZero():
		return now.Sub(t.since)
	}
	return 0
}

// late returns why the next point is overdue, or "". A new checkpointer first has to find out whether an old point is current.
// mu is held.
func (t *tracker) late(o options, now time.Time) string {
	if t.since.IsZero() || t.unsaved(now) <= 2*o.interval+grace || now.Sub(t.since) <= grace {
		return ""
	}

	switch {
	case t.failure != nil:
		return reasonOf(t.failure)
	case t.taking != nil:
		return fmt.Sprintf("its records are still being uploaded: %d of about %d bytes", t.taking.Bytes, t.taking.Total)
	}
	return "the store or a broker answers slowly"
}

// turnsLate reports whether the next point is late, once for each such time.
func (t *tracker) turnsLate(o options, now time.Time) (first bool) {
	t.change(func() {
		first = !t.warned && t.late(o, now) != ""
		t.warned = t.warned || first
	})
	return first
}

func (t *tracker) status(e *Engine, now time.Time) *points.Status {
	o := e.options(e.image())
	s := &points.Status{
		Off:         o.off,
		Broker:      e.cfg.NodeID,
		IntervalMs:  o.interval.Milliseconds(),
		RetentionMs: o.retention.Milliseconds(),
	}

	t.change(func() {
		s.Newest = t.newest
		s.Taking = t.taking
		s.Cleanup = t.cleanup
		s.Archived = t.archived
		s.UnsavedMs, s.Late = t.unsaved(now).Milliseconds(), t.late(o, now)
	})
	return s
}
