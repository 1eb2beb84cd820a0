package commitlog

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
)

// This file moves producers between the heap and the files of idleproducers.go.

const (
	// defaultHeapProducers is the default of DirOptions.HeapProducers.
	defaultHeapProducers = 4096
	// idleAfterMs is how long a producer has to be silent to count as idle.
	idleAfterMs = 60_000
)

// leastEvicted is how many producers are worth a write to a file. A log with fewer has no such files.
func (d *Dir) leastEvicted() int { return max(1, d.opt.HeapProducers/32) }

// load brings a producer back into the heap if it is idle. now is the broker's time in ms. If a file is damaged, the result is
// nil and idle.failed is set.
func (s *producers) load(dir partitionDir, id, now int64) error {
	if len(s.idle.files) == 0 || id < 0 || s.m[id] != nil {
		return nil
	}

	p, err := s.idle.find(dir, id)
	if p == nil {
		return err
	}
	s.add(p)

	// It was evicted for room although it is active. More active producers than the limit would otherwise each cost a read and
	// a write for every batch.
	if now-p.appended < idleAfterMs {
		s.spare++
	}
	return nil
}

// evictExcess evicts the older half of the producers if the heap has too many, and reports whether it did.
func (s *producers) evictExcess(dir partitionDir) bool {
	limit := dir.d.opt.HeapProducers + s.spare
	if len(s.m)-len(s.open) < limit {
		return false
	}

	// A file does not have the batches that former leaders appended, and a producer that is still active may retry those.
	if s.evict(dir, limit/2, func(p *producer) bool { return len(p.former) == 0 }) {
		return true
	}

	s.spare += limit / 2 // not every append may try again
	return false
}

// evictMost evicts all but a few producers. It is for a log whose producers are not connected.
func (s *producers) evictMost(dir partitionDir) bool {
	s.spare = 0
	return s.evict(dir, dir.d.leastEvicted()/2, func(*producer) bool { return true })
}

// evictIdle evicts the producers that are idle at now.
func (s *producers) evictIdle(dir partitionDir, now int64) bool {
	evicted := s.evict(dir, 0, func(p *producer) bool { return now-p.appended > idleAfterMs })
	s.spare = min(s.spare, len(s.m))
	return evicted
}

// evict moves the chosen producers to a file, except those with an open transaction and the keep that wrote last. It reports
// false if that leaves too few, or they could not be written.
func (s *producers) evict(dir partitionDir, keep int, chosen func(*producer) bool) bool {
	least := dir.d.leastEvicted()
	if len(s.m) < keep+least {
		return false
	}

	var idle []*producer
	for _, p := range s.m {
		if p.txnStart < 0 && chosen(p) {
			idle = append(idle, p)
		}
	}
	if len(idle) < keep+least {
		return false
	}

	slices.SortFunc(idle, func(a, b *producer) int { return cmp.Compare(a.lastOffset(), b.lastOffset()) })
	list := make([]producer, len(idle)-keep)
	for i := range list {
		list[i] = *idle[i]
	}
	if s.idle.add(dir, list) != nil {
		return false
	}

	for i := range list {
		delete(s.m, list[i].id)
	}
	s.m = maps.Collect(maps.All(s.m)) // a map never gives memory back
	return true
}

// loadProducers brings the producers of batches into the heap, so that the append finds them there. mu is held.
func (l *Log) loadProducers(batches []byte, now int64) error {
	for len(l.prod.idle.files) > 0 && len(batches) > 0 {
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
	if err := l.prod.load(l.dir(), id, now); err != nil || !l.prod.idle.failed {
		return err
	}

	if err := l.repairProducers(); err != nil {
		return err
	}
	if err := l.prod.load(l.dir(), id, now); err != nil || !l.prod.idle.failed {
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
	heap, files := int64(len(l.prod.m)), l.prod.idle.count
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

// evictIdle moves the log's idle producers out of the heap.
func (l *Log) evictIdle(now time.Time) {
	// A busy log may be waiting for a slow disk. It must not hold up the others, and has its turn next time.
	if !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()

	if len(l.store.segs) > 0 && l.Failed() == nil && l.prod.evictIdle(l.dir(), now.UnixMilli()) {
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
		l.d.checkpoint(l)
	} else {
		l.noteRecent(math.MaxInt64)
	}
}

// expireProducers forgets the producers whose last append was before a time, and reports whether there were any. mu is held.
func (l *Log) expireProducers(before int64) bool {
	l.expiredBefore = before
	inFiles := slices.ContainsFunc(l.prod.idle.files, func(f *idleFile) bool { return f.oldest < before })

	inHeap, gone := l.prod.expire(before)
	for _, f := range gone {
		_ = l.d.fs.Remove(l.path(idleName(f.id))) // one that stays is removed after the next start
	}

	if inHeap == 0 && !inFiles {
		return false
	}
	l.producersChanged()
	return true
}

// allProducers returns every producer that the log knows, sorted by id. It reads the files without a lock.
func (l *Log) allProducers() ([]producer, error) {
	for range 3 {
		l.mu.Lock()
		var err error
		if l.prod.idle.failed {
			err = l.repairProducers()
		}
		heap, refs := l.prod.snapshot(), l.prod.idle.refs()
		l.mu.Unlock()
		if err != nil {
			return nil, err
		}

		all, err := mergeProducers(l.dir(), heap, refs)
		damage, damaged := errors.AsType[*idleDamage](err)
		if !damaged {
			return all, err
		}

		// If the log no longer has the file, it has expired meanwhile.
		l.mu.Lock()
		for _, f := range l.prod.idle.files {
			f.failed = f.failed || f.id == damage.id
		}
		l.prod.idle.recount()
		l.mu.Unlock()
	}
	return nil, storageError(errIdleUnreadable)
}

// mergeProducers returns the latest state of each producer in the heap or the files, sorted by id.
func mergeProducers(dir partitionDir, heap []producer, refs []idleRef) ([]producer, error) {
	count := int64(len(heap))
	for _, ref := range refs {
		count += min(ref.count, ref.size)
	}

	all := make([]producer, 0, count)
	for _, ref := range refs {
		err := ref.walk(dir, func(_, _ int, list []producer) {
			all = append(all, slices.DeleteFunc(list, func(p producer) bool { return p.appended < ref.expired })...)
		})
		if err != nil {
			return nil, err
		}
	}
	all = append(all, heap...)

	slices.SortFunc(all, func(a, b producer) int {
		return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(b.lastOffset(), a.lastOffset()))
	})
	return slices.CompactFunc(all, func(a, b producer) bool { return a.id == b.id }), nil
}
