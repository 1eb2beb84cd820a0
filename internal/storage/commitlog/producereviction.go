package commitlog

import (
	"errors"
	"math"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// This file moves producers between the heap and the files of idleproducers.go.

// loadProducers brings the producers of batches into the heap, so that the append finds them there. mu is held.
func (l *Log) loadProducers(batches []byte, now int64) error {
	for l.prod.IdleFiles() > 0 && len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return nil // the append refuses it
		}
		if err := l.loadProducer(b.ProducerID(), now); err != nil {
			return err
		}
		batches = rest
	}
	return nil
}

// loadAll is loadProducers for several entries. A repair replaces the heap's producers, so it starts over after one.
func (l *Log) loadAll(n int, batches func(i int) []byte, now int64) error {
	for range 2 {
		repairs := l.repairs
		for i := range n {
			if err := l.loadProducers(batches(i), now); err != nil {
				return err
			}
		}
		if l.repairs == repairs {
			return nil
		}
	}
	return storageError(errIdleUnreadable)
}

var errIdleUnreadable = errors.New("the files of idle producers cannot be read, even after they were written again")

// loadProducer brings a producer into the heap if the log knows it. mu is held.
func (l *Log) loadProducer(id, now int64) error {
	if err := l.prod.Load(l.dir().idleFiles(), id, now); err != nil || !l.prod.Damaged() {
		return err
	}

	if err := l.repairProducers(); err != nil {
		return err
	}
	if err := l.prod.Load(l.dir().idleFiles(), id, now); err != nil || !l.prod.Damaged() {
		return err
	}
	return storageError(errIdleUnreadable)
}

// producersChanged follows every change that does more than apply batches. mu is held.
func (l *Log) producersChanged() {
	l.base = nil
	l.store.markStale()
	l.countProducers()
}

// countProducers updates the directory's metrics. mu is held.
func (l *Log) countProducers() {
	heap, files := int64(l.prod.Len()), l.prod.IdleLen()
	if l.deleted() {
		heap, files = 0, 0
	}
	if heap == l.counted.heap && files == l.counted.files {
		return
	}

	l.d.metrics.heapProducers.Add(float64(heap - l.counted.heap))
	l.d.metrics.idleProducers.Add(float64(files - l.counted.files))
	l.counted.heap, l.counted.files = heap, files
}

// EvictIdle moves the log's idle producers out of the heap.
func (l *Log) evictIdle(now time.Time) {
	// A busy log may be waiting for a slow disk. It must not hold up the others, and has its turn next time.
	if !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()

	if len(l.store.segs) > 0 && l.Failed() == nil && l.prod.EvictIdle(l.dir().idleFiles(), now.UnixMilli()) {
		l.producersChanged()
	}
}

// ExpireProducers forgets producers that were silent for longer than
// Options.ProducerExpirationMs and have no open transaction.
func (l *Log) ExpireProducers(now time.Time) {
	if ms := l.opts.Load().ProducerExpirationMs; ms > 0 {
		l.forgetProducers(now.UnixMilli() - ms)
	}
}

// ForgetProducers forgets the producers that have appended until now, unless they have an open transaction.
func (l *Log) ForgetProducers(now time.Time) { l.forgetProducers(now.UnixMilli() + 1) }

func (l *Log) forgetProducers(before int64) {
	l.mu.Lock()
	expired := !l.deleted() && l.expireProducers(before)
	l.mu.Unlock()
	if !expired {
		return
	}

	// A crash must not bring them back. That is not worth an fsync of the segments, so klamm.recent has to do for those.
	if b := l.Bounds(); b.Flushed == b.End {
		l.d.checkpoints.request(l)
	} else {
		l.noteRecent(math.MaxInt64)
	}
}

// expireProducers forgets the producers whose last append was before a time, and reports whether there were any. mu is held.
func (l *Log) expireProducers(before int64) bool {
	l.expiredBefore = before
	if !l.prod.Expire(l.dir().idleFiles(), before) {
		return false
	}

	l.producersChanged()
	return true
}

// allProducers returns every producer that the log knows, sorted by id. It reads the files without a lock.
func (l *Log) allProducers() ([]producer.Producer, error) {
	for range 3 {
		l.mu.Lock()
		var err error
		if l.prod.Damaged() {
			err = l.repairProducers()
		}
		heap, refs := l.prod.Snapshot(), l.prod.IdleRefs()
		l.mu.Unlock()
		if err != nil {
			return nil, err
		}

		all, err := producer.Merge(l.dir().idleFiles(), heap, refs)
		damage, damaged := errors.AsType[*producer.IdleDamage](err)
		if !damaged {
			return all, err
		}

		l.mu.Lock()
		l.prod.NoteDamage(damage)
		l.mu.Unlock()
	}
	return nil, storageError(errIdleUnreadable)
}
