package produce

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	defaultLinger = 10 * time.Millisecond
	// bulkRequestBytes is the size at which a request of Options.Bulk takes no more batches. A leader can then check one
	// request while the next is being compressed, and the previous one flushed.
	bulkRequestBytes = 900 << 10
)

// leader is a broker that leads partitions. Each has its own request in flight, so a slow one delays no other.
type leader struct {
	id             int32
	requests       int // in flight
	throttledUntil time.Time
	// hasTightQuota says that it has asked for a long pause. Requests that wait behind one would time out, and be sent again.
	hasTightQuota bool
}

// dispatch sends a request to each leader that is free and has a batch that is due. Whatever may make one due calls it, and the
// timer does for those that only have to wait. mu is held.
func (w *Writer) dispatch() {
	for w.dispatchOnce() && w.pipelines() {
	}
}

// dispatchOnce sends at most one batch of each partition, and reports whether there was any. mu is held.
func (w *Writer) dispatchOnce() bool {
	now := time.Now()
	requests := map[*leader]*request{}

	for _, p := range w.pending {
		if w.failure != nil {
			return false
		}
		if w.isDue(p, now) && requests[p.leader] == nil {
			requests[p.leader] = w.newRequest()
		}
	}
	if w.failure != nil {
		return false
	}

	// The other batches of these leaders need not linger, because they cost no request.
	for _, p := range w.pending {
		if requests[p.leader] == nil || p.inFlight > 0 && !p.canFollow() || p.outdated || p.retryAt.After(now) {
			continue
		}

		if w.o.Bulk && requests[p.leader].bytes >= bulkRequestBytes {
			if p.leader.hasTightQuota {
				continue
			}
			w.start(p.leader, requests[p.leader])
			requests[p.leader] = w.newRequest()
		}
		requests[p.leader].add(w.takeBatch(p))
	}

	for l, q := range requests {
		w.start(l, q)
	}
	return len(requests) > 0
}

// start sends a request in the background. mu is held.
func (w *Writer) start(l *leader, q *request) {
	l.requests++
	w.running.Go(func() { w.deliver(l, q) })
}

// isDue reports whether a partition's oldest batch should be sent now. If not, it makes sure that another dispatch follows.
func (w *Writer) isDue(p *partition, now time.Time) bool {
	switch {
	case p.inFlight > 0 && !p.canFollow():
		return false
	case p.retryAt.After(now):
		w.dispatchAt(p.retryAt)
		return false
	case p.outdated:
		w.findLeaders(p.topic)
		return false
	case p.leader == nil:
		w.retryLater(p, kerr.LeaderNotAvailable)
		return false
	}

	b := p.batches[0]
	if !b.sealed && len(p.batches) == 1 && !w.isHurried() && b.lingerEnd.After(now) {
		w.dispatchAt(b.lingerEnd)
		return false
	}

	// Records that may go anywhere must not pile up before a slow leader.
	if p.topic.sticky == p {
		p.topic.sticky = nil
	}

	// The library would wait too, but hold up all other requests to this broker, such as a commit.
	if p.leader.throttledUntil.After(now) {
		w.dispatchAt(p.leader.throttledUntil)
		return false
	}

	isFull := len(p.batches) > 1 // so it has nothing to wait for
	return p.leader.requests == 0 || w.o.Bulk && isFull && !p.leader.hasTightQuota
}

// isHurried reports whether batches must not linger. One half of the window fills while the other is in flight.
func (w *Writer) isHurried() bool { return w.waiting || w.queuedBytes >= w.window.bytes/2 }

// dispatchAt sets the timer, unless it fires earlier anyway. mu is held.
func (w *Writer) dispatchAt(at time.Time) {
	if w.timerAt.IsZero() || at.Before(w.timerAt) {
		w.timerAt = at
		w.timer.Reset(time.Until(at))
	}
}

func (w *Writer) onTimer() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.timerAt = time.Time{}
	w.dispatch()
}

// takeBatch returns a partition's oldest batch that is not in flight, for a request. mu is held.
func (w *Writer) takeBatch(p *partition) *batch {
	if b := p.batches[0]; !b.sealed && b.builder.Size() > p.topic.batchBytes && b.builder.Count() > 1 {
		w.split(p)
	}

	b := p.batches[p.inFlight]
	if !b.sealed {
		b.sealed = true
		w.queuedBytes -= b.bytes
	}

	b.isFollower = p.inFlight > 0
	b.hasReturned = false
	p.inFlight++
	p.sentTo = p.leader
	p.topic.ageChecked = false
	if p.topic.sticky == p {
		p.topic.sticky = nil
	}
	return b
}

// split replaces a partition's oldest batch with some that have its topic's current size. mu is held.
func (w *Writer) split(p *partition) {
	whole := p.batches[0]
	pieces := whole.split(w.txn.identity, &w.buffers)
	p.batches = slices.Replace(p.batches, 0, 1, pieces...)

	growth := -whole.bytes
	for _, b := range pieces {
		growth += b.bytes
	}
	w.queuedBytes += growth
	w.bufferedBytes += growth
}

// deliver makes one attempt to write the batches of a request.
func (w *Writer) deliver(l *leader, q *request) {
	for _, b := range q.batches {
		b.encode(w.compressorFor(b), b.refusals, &w.buffers)
	}
	if w.addPartitions(q) {
		q.deliver(w.ctx, w.cl.Broker(int(l.id)))
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	now := time.Now()
	l.requests--
	if until := now.Add(q.throttle); until.After(l.throttledUntil) {
		l.throttledUntil = until
	}
	l.hasTightQuota = l.hasTightQuota || q.throttle >= longThrottle
	w.throttles.add(now, q.throttle)

	written, age := 0, time.Duration(0)
	for _, b := range q.batches {
		if b.result.err == nil {
			written += b.bytes
			age = max(age, now.Sub(b.lingerEnd))
		}
		b.hasReturned = true
		w.settle(b.partition)
	}
	w.window.adapt(written, age, q.throttle)

	if w.failure != nil {
		w.dropBatches()
	}
	w.pending = slices.DeleteFunc(w.pending, func(p *partition) bool { return len(p.batches) == 0 })
	w.dispatch()
	cadence.Wake(w.progress)
}

// compressorFor returns the compressor for the next attempt to write a batch, or nil.
func (w *Writer) compressorFor(b *batch) kgo.Compressor {
	if b.refusals == 0 {
		return w.compressor
	}

	stronger, _ := kgo.DefaultCompressor(w.o.StrongerCodecs[b.refusals-1]) // it fails only for unknown codecs
	return stronger
}

// handleFailure decides what becomes of a partition's oldest batch after an attempt has failed. mu is held.
func (w *Writer) handleFailure(b *batch) {
	p, err := b.partition, b.result.err

	switch {
	case b.isFollower && errors.Is(err, kerr.OutOfOrderSequenceNumber):
		// It may have arrived before the previous batch, which is written by now. The next dispatch repeats it.
	case isTooLarge(err) && b.builder.Count() > 1:
		// takeBatch splits it (KIP-126). If an earlier attempt has arrived after all, the broker refuses the pieces' sequences.
		p.topic.batchBytes = min(p.topic.batchBytes, b.builder.Size()/2)
		b.sealed = false
		w.queuedBytes += b.bytes
	case isTooLarge(err) && b.refusals < len(w.o.StrongerCodecs):
		b.refusals++ // the next attempt has a stronger codec
	case w.survives(b, err):
		w.dropRefused(p, err)
	case isTooLarge(err):
		w.fail(p.topic.writeError(b.tooLarge(err)))
	case b.result.hint.id != noLeader && b.result.hint.epoch > p.leaderEpoch:
		// The refusal names the next leader (KIP-951). Epochs only rise, so brokers cannot pass a batch around without a pause.
		w.setLeader(p, b.result.hint)
		p.inDoubt = true
	default:
		p.inDoubt = p.inDoubt || mayHaveWritten(err)
		w.retryLater(p, err)
	}
}

// acknowledge removes a batch that is written. mu is held.
func (w *Writer) acknowledge(b *batch) {
	p := b.partition
	p.batches = slices.Delete(p.batches, 0, 1)
	p.attempts = nil
	p.delay = nil
	p.inDoubt = false
	p.end = b.result.offset + int64(b.builder.Count())
	if p.topic.onWritten != nil {
		p.topic.onWritten(p.index, b.result.offset, b.timestamps)
	}
	w.report(nil, b)

	w.bufferedBytes -= b.bytes
	b.release(&w.buffers)
}

// retryLater repeats a partition's oldest batch after a pause, or fails if the error rules that out. mu is held.
func (w *Writer) retryLater(p *partition, err error) {
	if p.attempts == nil {
		p.attempts = w.newAttempts()
	}
	if p.inFlight > 0 {
		p.attempts.sent++
	}

	p.delay = p.topic.writeError(err)
	if !p.attempts.allow(err) || w.o.MaxAttempts > 0 && p.attempts.sent >= w.o.MaxAttempts {
		w.fail(p.delay)
		return
	}

	p.outdated = !errors.Is(err, kerr.ConcurrentTransactions)
	p.retryAt = time.Now().Add(p.attempts.delays.Next())
	w.dispatchAt(p.retryAt)
}

// findLeaders describes a topic in the background, and then lets its outdated partitions try again. mu is held.
func (w *Writer) findLeaders(t *Topic) {
	if t.describing {
		return
	}

	t.describing = true
	w.running.Go(func() {
		_, err := w.describe(w.ctx, t)

		w.mu.Lock()
		defer w.mu.Unlock()

		t.describing = false
		for _, p := range t.partitions {
			if p.outdated && (p.attempts.staysMissing(err) || err != nil && !p.attempts.allow(err)) {
				w.fail(t.writeError(err))
			}
			p.outdated = false
		}
		w.dispatch()
	})
}
