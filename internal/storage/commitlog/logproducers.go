package commitlog

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
)

// LogProducers keeps the table of a log's producers in step with its batches. If the table's files fail, or the log is
// truncated, it builds the state again from the segments (producerrebuild.go).
type LogProducers struct {
	*logBase
	store *segmentStore

	mu *sync.Mutex // the log's; guards the rest
	// table has applied the batches up to the log's end and no others, whenever mu is free. It lacks those that are damaged.
	table producer.Table
	// expiredBefore is the time in ms before which a last append has expired. A table that is built again forgets those too.
	expiredBefore int64
	// edited says that the table has changed since the journal's last base in another way than by applying batches.
	edited bool
	// repairs counts how often repair has replaced the table. Each time, the producers that were loaded may have left the heap.
	repairs int
	// counted is what the log has added to the directory's metrics.
	counted struct{ heap, files int64 }
}

// loadBatches brings the producers of batches into the heap, so that the append finds them there. mu is held.
func (lp *LogProducers) loadBatches(batches []byte, now int64) error {
	for lp.table.IdleFiles() > 0 && len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return nil // the append refuses it
		}
		if err := lp.load(b.ProducerID(), now); err != nil {
			return err
		}
		batches = rest
	}
	return nil
}

// loadAll is loadBatches for several entries. A repair replaces the heap's producers, so it starts over after one.
func (lp *LogProducers) loadAll(n int, batches func(i int) []byte, now int64) error {
	for range 2 {
		repairs := lp.repairs
		for i := range n {
			if err := lp.loadBatches(batches(i), now); err != nil {
				return err
			}
		}
		if lp.repairs == repairs {
			return nil
		}
	}
	return storageError(errIdleUnreadable)
}

var errIdleUnreadable = errors.New("the files of idle producers cannot be read, even after they were written again")

// load brings a producer into the heap if the log knows it. mu is held.
func (lp *LogProducers) load(id, now int64) error {
	if err := lp.table.Load(lp.dir().idleFiles(), id, now); err != nil || !lp.table.Damaged() {
		return err
	}

	if err := lp.repair(); err != nil {
		return err
	}
	if err := lp.table.Load(lp.dir().idleFiles(), id, now); err != nil || !lp.table.Damaged() {
		return err
	}
	return storageError(errIdleUnreadable)
}

// changed follows every change that does more than apply batches. mu is held.
func (lp *LogProducers) changed() {
	lp.edited = true
	lp.store.markStale()
	lp.count()
}

// count updates the directory's metrics. mu is held.
func (lp *LogProducers) count() {
	heap, files := int64(lp.table.Len()), lp.table.IdleLen()
	if lp.deleted() {
		heap, files = 0, 0
	}
	if heap == lp.counted.heap && files == lp.counted.files {
		return
	}

	lp.d.metrics.heapProducers.Add(float64(heap - lp.counted.heap))
	lp.d.metrics.idleProducers.Add(float64(files - lp.counted.files))
	lp.counted.heap, lp.counted.files = heap, files
}

// evictIdle moves the log's idle producers out of the heap.
func (lp *LogProducers) evictIdle(now time.Time) {
	// A busy log may be waiting for a slow disk. It must not hold up the others, and has its turn next time.
	if !lp.mu.TryLock() {
		return
	}
	defer lp.mu.Unlock()

	if len(lp.store.segs) > 0 && lp.Failed() == nil && lp.table.EvictIdle(lp.dir().idleFiles(), now.UnixMilli()) {
		lp.changed()
	}
}

// expire forgets the producers whose last append was before a time, and reports whether there were any. mu is held.
func (lp *LogProducers) expire(before int64) bool {
	lp.expiredBefore = before
	if !lp.table.Expire(lp.dir().idleFiles(), before) {
		return false
	}

	lp.changed()
	return true
}

// all returns every producer that the log knows, sorted by id. It reads the files without a lock.
func (lp *LogProducers) all() ([]producer.Producer, error) {
	for range 3 {
		lp.mu.Lock()
		var err error
		if lp.table.Damaged() {
			err = lp.repair()
		}
		heap, refs := lp.table.Snapshot(), lp.table.IdleRefs()
		lp.mu.Unlock()
		if err != nil {
			return nil, err
		}

		all, err := producer.Merge(lp.dir().idleFiles(), heap, refs)
		damage, damaged := errors.AsType[*producer.IdleDamage](err)
		if !damaged {
			return all, err
		}

		lp.mu.Lock()
		lp.table.NoteDamage(damage)
		lp.mu.Unlock()
	}
	return nil, storageError(errIdleUnreadable)
}

// All returns the state of all known producers, sorted by id. It reads those that are idle from the disk.
func (lp *LogProducers) All() ([]ProducerState, error) {
	all, err := lp.all()
	states := make([]ProducerState, len(all))
	for i := range all {
		states[i] = all[i].State()
	}
	return states, err
}

// WithOpenTransaction is All for those with an open transaction. They are never idle, so it reads nothing from the disk.
func (lp *LogProducers) WithOpenTransaction() []ProducerState {
	lp.mu.Lock()
	states := lp.table.OpenStates()
	lp.mu.Unlock()

	slices.SortFunc(states, func(a, b ProducerState) int { return cmp.Compare(a.ID, b.ID) })
	return states
}
