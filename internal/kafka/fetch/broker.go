package fetch

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// fetchFrom fetches for the cursors that read from a broker, until ctx ends.
func (f *Fetcher) fetchFrom(ctx context.Context, broker int32, changed <-chan struct{}) {
	l := &link{broker: broker, timeout: f.o.RequestTimeout}
	lastBusy := time.Now()
	for round := 0; ctx.Err() == nil; round++ {
		cursors, positions, lim := f.nextRequest(broker, round)
		if len(cursors) > 0 {
			resting := f.o.MayRest && lim.wait > 0 && time.Since(lastBusy) > restAfter
			moved, answered := f.request(ctx, l, cursors, positions, lim, resting)
			if moved || !answered {
				lastBusy = time.Now()
			}
			if moved || lim.wait > 0 {
				continue
			}
		}

		var again <-chan time.Time
		if len(cursors) > 0 {
			again = time.After(maxWait)
		}

		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
		}
	}
}

// nextRequest returns the cursors of a broker that have room, and what to ask for.
func (f *Fetcher) nextRequest(broker int32, round int) (cursors []*Cursor, positions []position, lim limits) {
	lim = limits{
		maxBytes:       int32(min(max(f.o.MemoryBytes/2, minResponseBytes), maxResponseBytes)),
		partitionBytes: f.o.PartitionBytes,
		wait:           cmp.Or(f.o.MaxWait, maxWait),
		uncommitted:    f.o.Uncommitted,
		inOrder:        f.o.InOrder,
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	if time.Since(f.replicaFailed) > replicaLease {
		lim.rack = f.o.Rack
	}

	for i := range f.cursors {
		c := f.cursors[(i+round)%len(f.cursors)] // in turns, because the first partitions get the room in a response
		switch {
		case c.at.broker() != broker, c.status.Err != nil, c.at.next >= c.end:
		case c.hasRoom():
			cursors = append(cursors, c)
			positions = append(positions, c.at)
		default:
			lim.wait = 0 // it will soon want more, and must not wait behind the others
		}
	}

	return cursors, positions, lim
}

// request fetches for some cursors and hands out the results. It reports whether any cursor has moved, and whether the broker
// has answered.
func (f *Fetcher) request(
	ctx context.Context, l *link, cursors []*Cursor, positions []position, lim limits, resting bool,
) (moved, answered bool) {
	if resting {
		var end func()
		ctx, end = f.beginRest(ctx, l.broker, cursors)
		defer end()
		lim.wait = cadence.Stagger(restingWait, restingWait)
	}

	began := time.Now()
	results, err := l.fetch(ctx, f.cl, positions, lim)
	if ctx.Err() != nil {
		return false, false
	}

	moved = f.handOut(cursors, positions, results, err != nil, began)
	examineEmpty(ctx, f.cl.Broker(int(l.broker)), cursors, results, began)
	return moved, err == nil
}

// handOut gives the cursors the results of a request that was sent at a time, and may have failed as a whole. It reports
// whether any cursor has moved.
func (f *Fetcher) handOut(cursors []*Cursor, positions []position, results []result, failed bool, began time.Time) (moved bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for i, c := range cursors {
		r := results[i]
		switch {
		case c.closed, c.status.Err != nil:
		case c.at != positions[i]: // it has found a new leader meanwhile
		case r.redirected:
			c.readFrom(r.data.PreferredReadReplica)
		case r.err == nil:
			moved = c.deliver(r, began) || moved
			if c.at.replica != noLeader && time.Since(c.replicaSince) > replicaLease {
				c.readFrom(noLeader)
			}
		case c.at.replica != noLeader: // only the leader's errors count
			f.replicaFailed = time.Now()
			c.readFrom(noLeader)
		case failed, kerr.IsRetriable(r.err) && !errors.Is(r.err, kerr.CorruptMessage):
			c.at.advance(r)
			c.delay(r.err, began)
			cadence.Wake(f.lookup)
		default:
			c.fail(r.err)
		}
	}

	return moved
}

// readFrom sends the cursor to a replica, or back to its leader.
func (c *Cursor) readFrom(replica int32) {
	c.at.replica = replica
	c.replicaSince = time.Now()
	cadence.Wake(c.fetcher.lookup)
}

// deliver takes the answer to a request that was sent at a time. It reports whether the cursor has moved.
func (c *Cursor) deliver(r result, at time.Time) bool {
	f := c.fetcher
	moved := c.at.advance(r)
	if moved {
		c.waiting = r.data
		f.held += len(r.data.RecordBatches)
		f.starving = false
	}

	status := Batch{End: r.data.LastStableOffset, HighWatermark: r.data.HighWatermark, At: at}
	if f.o.Uncommitted {
		status.End = r.data.HighWatermark
	}

	isBehind := !moved && c.at.next < status.End
	switch {
	case !isBehind:
		c.examineAt = time.Time{}
	case c.examineAt.IsZero():
		c.examineAt = at.Add(examineAfter)
	}

	// A response without a batch does not show that the store answers again.
	if _, waitsForStore := errors.AsType[*StoreError](c.delayed); waitsForStore && isBehind {
		status.Stall = c.status.Stall
	} else {
		c.delayed = nil
	}
	if c.delayed != nil && status.Stall == nil && time.Since(c.delayedSince) >= f.o.StallTime {
		cadence.Wake(f.lookup) // Run marks the stalls
	}

	recovered := c.status.Stall != nil && status.Stall == nil
	if moved || recovered || c.status.At.IsZero() || status.End != c.status.End {
		cadence.Wake(c.ready)
	}

	c.status = status
	return moved
}
