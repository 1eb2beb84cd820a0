package produce

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// linger is how long a batch waits for more records, unless the caller waits for it.
const linger = 10 * time.Millisecond

// runSender sends one round after another, until ctx ends. A round has the oldest queued batch of each partition.
func (w *Writer) runSender(ctx context.Context) {
	for {
		select {
		case <-w.queued:
		case <-ctx.Done():
			return
		}

		select {
		case <-w.hurry:
		case <-time.After(linger):
		}

		if round := w.beginRound(); len(round) > 0 {
			w.endRound(round, w.deliver(ctx, round))
		}
	}
}

func (w *Writer) beginRound() (round []*batch) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, p := range w.pending {
		b := p.batches[0]
		p.batches = slices.Delete(p.batches, 0, 1)
		round = append(round, b)

		w.queuedBytes -= b.bytes
		w.inFlightBytes += b.bytes
		p.topic.ageChecked = false
		p.topic.sticky = nil
	}

	// The signals so far were about these batches.
	dropWake(w.queued)
	dropWake(w.hurry)

	w.pending = slices.DeleteFunc(w.pending, func(p *partition) bool { return len(p.batches) == 0 })
	if len(w.pending) > 0 {
		cadence.Wake(w.queued)
		cadence.Wake(w.hurry)
	}
	return round
}

// deliver sends batches until all are acknowledged, or one has failed for good.
func (w *Writer) deliver(ctx context.Context, round []*batch) error {
	for _, b := range round {
		b.encode(w.compressor)
	}

	unsent := slices.Clone(round)
	attempts := newAttempts(w.o.Timeout)
	for {
		if w.addPartitions(ctx, unsent) {
			w.sendToLeaders(ctx, unsent)
		}

		unsent = slices.DeleteFunc(unsent, func(b *batch) bool { return b.err == nil })
		if len(unsent) == 0 {
			return nil
		}

		if err := w.prepareRetry(ctx, unsent, attempts); err != nil {
			return err
		}
	}
}

// sendToLeaders makes one attempt, and sets the result of each batch.
func (w *Writer) sendToLeaders(ctx context.Context, batches []*batch) {
	requests := map[int32]*request{}

	w.mu.Lock()
	for _, b := range batches {
		leader := b.partition.leader
		if leader == noLeader {
			b.err = kerr.LeaderNotAvailable
			continue
		}

		if requests[leader] == nil {
			requests[leader] = newRequest(w.o.TransactionalID)
		}
		requests[leader].add(b)
	}
	w.mu.Unlock()

	var inFlight sync.WaitGroup
	for leader, q := range requests {
		inFlight.Go(func() { q.send(ctx, w.cl.Broker(int(leader))) })
	}
	inFlight.Wait()
}

// prepareRetry waits, and looks up the leaders of batches that have failed. It returns an error if one may not be repeated.
func (w *Writer) prepareRetry(ctx context.Context, failed []*batch, attempts *attempts) error {
	outdated := map[*Topic]bool{}
	for _, b := range failed {
		if !attempts.allow(b.err) {
			return b.partition.topic.writeError(b.err)
		}
		if !errors.Is(b.err, kerr.ConcurrentTransactions) {
			outdated[b.partition.topic] = true
		}
	}

	delay := failed[0].partition.topic.writeError(failed[0].err)
	w.mu.Lock()
	w.delay = delay
	w.mu.Unlock()

	if !attempts.wait(ctx) {
		return delay
	}

	for t := range outdated {
		_, err := w.describe(ctx, t)
		if attempts.staysMissing(t, err) || err != nil && !attempts.allow(err) {
			return t.writeError(err)
		}
	}
	return nil
}

func (w *Writer) endRound(round []*batch, err error) {
	if err == nil {
		for _, b := range round {
			p := b.partition
			p.end = b.offset + int64(b.builder.Count())
			if p.topic.onWritten != nil {
				p.topic.onWritten(p.index, b.offset, b.timestamps)
			}
			w.buffers.put(b.buffer)
		}
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	if err != nil {
		w.fail(err)
		w.hasStrayBatch = slices.ContainsFunc(round, func(b *batch) bool { return b.err != nil && b.unanswered })
	}
	w.inFlightBytes = 0
	w.delay = nil
	cadence.Wake(w.progress)
}

func dropWake(c <-chan struct{}) {
	select {
	case <-c:
	default:
	}
}
