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

// board is what the keeper shares with other goroutines: how the points are doing, and what clients wait for.
type board struct {
	mu sync.Mutex
	boardState
}

type boardState struct {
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

	// archived are the tiered topics with archived objects, and overlooked those that only the scope leaves out.
	archived, overlooked points.Names

	// last is the last point that this keeper has stored, and emptiedAt the one that began its chain.
	last      *points.Summary
	emptiedAt points.ID
	wanted    wish
	wantedAt  time.Time
	urgent    bool
}

// wish asks for a point after a ticket.
type wish struct {
	point, full bool
	ticket      points.ID
}

func (b *board) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	f()
}

func (b *board) begin(takes bool) {
	b.change(func() {
		if !takes {
			b.since = time.Time{}
			b.failure = nil
			b.wanted = wish{}
		} else if b.since.IsZero() {
			b.since = time.Now()
		}
	})
}

func (b *board) resign() { b.change(func() { b.boardState = boardState{} }) }

// found notes the newest complete point in the store, which may be nil. age is the time since it was taken.
func (b *board) found(newest *points.Summary, age time.Duration) {
	b.change(func() {
		if newest == nil || b.newest == nil || newest.ID != b.newest.ID {
			b.currentAt = time.Time{}
		}
		if b.newest != nil && (newest == nil || newest.ID < b.newest.ID) && !b.since.IsZero() {
			b.since = time.Now() // somebody has deleted it, so the next one is not late yet
		}
		b.newest = newest
		if newest != nil && b.currentAt.IsZero() {
			b.currentAt = time.Now().Add(-age)
		}
	})
}

func (b *board) isCurrent(at time.Time) { b.change(func() { b.currentAt = at }) }

func (b *board) foundArchived(topics []string) {
	b.change(func() { b.archived = points.NamesOf(topics) })
}

func (b *board) leavesOut(topics []string) {
	b.change(func() { b.overlooked = points.NamesOf(topics) })
}

func (b *board) uploading(p *points.Progress) { b.change(func() { b.taking = p }) }

func (b *board) failed(err error) { b.change(func() { b.failure, b.failedAt = err, time.Now() }) }

// succeeded reports whether the failure before was logged.
func (b *board) succeeded() (warned bool) {
	b.change(func() { warned, b.failure, b.warned = b.warned, nil, false })
	return warned
}

func (b *board) stored(point *points.Summary, age time.Duration, emptiedAt points.ID) {
	b.change(func() {
		b.last, b.emptiedAt = point, emptiedAt
		if point.Complete() {
			b.newest, b.currentAt = point, time.Now().Add(-age)
		}
		if b.grants(b.wanted) {
			b.wanted = wish{}
		}
	})
}

// cleaned notes the result of a cleanup, and reports whether it is the first failure in a row.
func (b *board) cleaned(err error) (first bool) {
	b.change(func() {
		switch first = err != nil && b.cleanup == nil; {
		case err == nil:
			b.cleanup = nil
		case first:
			b.cleanup = &tiering.Failure{Since: time.Now(), Error: reasonOf(err)}
		default:
			b.cleanup = &tiering.Failure{Since: b.cleanup.Since, Error: reasonOf(err)}
		}
	})
	return first
}

func (b *board) wish() (w wish) {
	b.change(func() { w = b.wanted })
	return w
}

// takeUrgency reports whether a new wish has come since the last call. It need not wait for a retry.
func (b *board) takeUrgency() (urgent bool) {
	b.change(func() { urgent, b.urgent = b.urgent, false })
	return urgent
}

// grants reports whether the last point fulfills a wish. mu is held.
func (b *board) grants(w wish) bool {
	return b.last != nil && b.last.ID > w.ticket && (!w.full || b.emptiedAt > w.ticket)
}

// noTicket is the ticket of a client that has not reached the keeper yet.
const noTicket points.ID = -1

// ask notes a client's wish, and reports whether it is new. latest is the point that was begun last.
func (b *board) ask(q *points.CreateQuery, latest points.ID) (c *points.Creation, fresh bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	w := wish{point: true, full: q.Full, ticket: latest}
	if q.Ticket != nil && *q.Ticket != noTicket {
		w.ticket = min(*q.Ticket, latest)
	}
	if b.grants(w) {
		return &points.Creation{Ticket: w.ticket, Point: b.last}, false
	}

	all := wish{point: true, full: w.full || b.wanted.full, ticket: max(w.ticket, b.wanted.ticket)}
	if fresh = all != b.wanted; fresh {
		b.wanted, b.wantedAt, b.urgent = all, time.Now(), true
	}

	c = &points.Creation{Ticket: w.ticket, Progress: b.taking}
	if b.failure != nil && b.failedAt.After(b.wantedAt) {
		c.Failure = reasonOf(b.failure)
	}
	return c, fresh
}

// unsaved returns for how long there may have been changes that no point has. mu is held.
func (b *board) unsaved(now time.Time) time.Duration {
	switch {
	case !b.currentAt.IsZero():
		return max(0, now.Sub(b.currentAt))
	case !b.since.IsZero():
		return now.Sub(b.since)
	}
	return 0
}

// late returns why the next point is overdue, or "". A new keeper first has to find out whether an old point is current.
// mu is held.
func (b *board) late(o options, now time.Time) string {
	if b.since.IsZero() || b.unsaved(now) <= 2*o.interval+grace || now.Sub(b.since) <= grace {
		return ""
	}

	switch {
	case b.failure != nil:
		return reasonOf(b.failure)
	case b.taking != nil:
		return fmt.Sprintf("its records are still being uploaded: %d of about %d bytes", b.taking.Bytes, b.taking.Total)
	}
	return "the store or a broker answers slowly"
}

// turnsLate reports whether the next point is late, once for each such time.
func (b *board) turnsLate(o options, now time.Time) (first bool) {
	b.change(func() {
		first = !b.warned && b.late(o, now) != ""
		b.warned = b.warned || first
	})
	return first
}

func (b *board) status(e *Engine, now time.Time) *points.Status {
	o := e.options(e.image())
	s := &points.Status{
		Off:         o.off,
		Broker:      e.cfg.NodeID,
		IntervalMs:  o.interval.Milliseconds(),
		RetentionMs: o.retention.Milliseconds(),
	}

	b.change(func() {
		s.Newest = b.newest
		s.Taking = b.taking
		s.Cleanup = b.cleanup
		s.Archived = b.archived
		if !o.scopeIsChosen {
			s.Overlooked = b.overlooked
		}
		s.UnsavedMs, s.Late = b.unsaved(now).Milliseconds(), b.late(o, now)
	})
	return s
}
