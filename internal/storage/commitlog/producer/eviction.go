package producer

import (
	"cmp"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// idleAfterMs is how long a producer has to be silent to count as idle.
const idleAfterMs = 60_000

// Load brings a producer back into the heap if it is idle. now is the broker's time in ms. If a file is damaged, the result is
// nil and Damaged reports true.
func (s *Table) Load(dir Files, id, now int64) error {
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
	if now-p.Appended < idleAfterMs {
		s.spare++
	}
	return nil
}

// Replay applies a batch that is in the log, and keeps the heap within its limit.
func (s *Table) Replay(dir Files, b record.Batch, appended int64) error {
	if err := s.Load(dir, b.ProducerID(), appended); err != nil {
		return err
	}

	s.Apply(b, appended, nil)
	s.EvictExcess(dir)
	return nil
}

// EvictExcess evicts the older half of the producers if the heap has too many, and reports whether it did.
func (s *Table) EvictExcess(dir Files) bool {
	limit := dir.HeapLimit + s.spare
	if len(s.m)-len(s.open) < limit {
		return false
	}

	// A file does not have the batches that former leaders appended, and a producer that is still active may retry those.
	if s.evict(dir, limit/2, func(p *Producer) bool { return len(p.former) == 0 }) {
		return true
	}

	s.spare += limit / 2 // not every append may try again
	return false
}

// EvictMost evicts all but a few producers. It is for a log whose producers are not connected.
func (s *Table) EvictMost(dir Files) bool {
	s.spare = 0
	return s.evict(dir, LeastEvicted(dir.HeapLimit)/2, func(*Producer) bool { return true })
}

// EvictIdle evicts the producers that are idle at now.
func (s *Table) EvictIdle(dir Files, now int64) bool {
	evicted := s.evict(dir, 0, func(p *Producer) bool { return now-p.Appended > idleAfterMs })
	s.spare = min(s.spare, len(s.m))
	return evicted
}

// evict moves the chosen producers to a file, except those with an open transaction and the keep that wrote last. It reports
// false if that leaves too few, or they could not be written.
func (s *Table) evict(dir Files, keep int, chosen func(*Producer) bool) bool {
	least := LeastEvicted(dir.HeapLimit)
	if len(s.m) < keep+least {
		return false
	}

	var idle []*Producer
	for _, p := range s.m {
		if p.TxnStart < 0 && chosen(p) {
			idle = append(idle, p)
		}
	}
	if len(idle) < keep+least {
		return false
	}

	slices.SortFunc(idle, func(a, b *Producer) int { return cmp.Compare(a.lastOffset(), b.lastOffset()) })
	list := make([]Producer, len(idle)-keep)
	for i := range list {
		list[i] = *idle[i]
	}
	if s.idle.add(dir, list) != nil {
		return false
	}

	for i := range list {
		delete(s.m, list[i].ID)
	}
	s.m = maps.Collect(maps.All(s.m)) // a map never gives memory back
	return true
}

// Merge returns the latest state of each producer in the heap or the files, sorted by id. It needs no table, so it can run beside
// appends. The error may be an *IdleDamage.
func Merge(dir Files, heap []Producer, refs []IdleRef) ([]Producer, error) {
	count := int64(len(heap))
	for _, ref := range refs {
		count += min(ref.count, ref.Size)
	}

	all := make([]Producer, 0, count)
	for _, ref := range refs {
		err := ref.walk(dir, func(_, _ int, list []Producer) {
			all = append(all, slices.DeleteFunc(list, func(p Producer) bool { return p.Appended < ref.expired })...)
		})
		if err != nil {
			return nil, err
		}
	}
	all = append(all, heap...)

	slices.SortFunc(all, func(a, b Producer) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(b.lastOffset(), a.lastOffset()))
	})
	return slices.CompactFunc(all, func(a, b Producer) bool { return a.ID == b.ID }), nil
}

// Files says where a table keeps its idle producers, and from when on.
type Files struct {
	layout.Dir
	// HeapLimit is how many producers without an open transaction stay in the heap, unless more are active.
	HeapLimit int
	Bugs      Bugs
}

// Bugs are faults that tests switch on, to check that the crash suite finds them.
type Bugs struct{ StaleIdle, IdleAsEmpty bool }

// LeastEvicted returns how many producers are worth a write to a file. A log with fewer has no such files.
func LeastEvicted(heapLimit int) int { return max(1, heapLimit/32) }

// IdleLen returns the number of states in the files. A producer that came back and left again has several.
func (s *Table) IdleLen() int64 { return s.idle.count }

// IdleFiles returns the number of files.
func (s *Table) IdleFiles() int { return len(s.idle.files) }

// IdleRefs returns references to the files as they are now, oldest first.
func (s *Table) IdleRefs() []IdleRef { return s.idle.refs() }

// IdleReaches reports whether any state in the files has a batch from offset on.
func (s *Table) IdleReaches(offset int64) bool {
	return slices.ContainsFunc(s.idle.files, func(f *idleFile) bool { return f.last >= offset })
}

// Expire forgets the producers without an open transaction whose last append was before a time, and removes the files that have
// no others. It reports whether there were any.
func (s *Table) Expire(dir Files, before int64) (expired bool) {
	expired = slices.ContainsFunc(s.idle.files, func(f *idleFile) bool { return f.oldest < before })

	for id, p := range s.m {
		if p.TxnStart < 0 && p.Appended < before {
			delete(s.m, id)
			expired = true
		}
	}
	if len(s.m) == 0 {
		s.m = nil
	}

	for _, f := range s.idle.expire(before) {
		_ = dir.FS.Remove(dir.Path(IdleName(f.ID))) // one that stays is removed after the next start
	}
	return expired
}
