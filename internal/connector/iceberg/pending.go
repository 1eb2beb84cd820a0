package iceberg

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"
	"unsafe"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

const (
	// The blocks of a set double up to the largest size, so that a table with few changes takes little.
	minBlockBytes = 1 << 10
	maxBlockBytes = 256 << 10
	// pendingOverhead is about what a change takes besides its key and its row.
	pendingOverhead = 220
)

// pending is the last change of a key.
type pending struct {
	key    string
	origin rows.Origin
	fileKey
	// data is the row, or nil if the key is deleted.
	data []byte
	// hasGaps says that the row lacks values, which the table's row has.
	hasGaps bool
	// movedFrom is the key of that row, if it had another.
	movedFrom string
	// isBacklog says that the record was in the topic before the task began.
	isBacklog bool

	// Each attempt of a commit sets the rest. isSuperseded says that the table's row is newer.
	isSuperseded bool
	old          indexEntry
	file         *newFile // nil unless the row is written
	position     int64
}

// pendingSet has the pending changes of a table, in the order in which their keys first came. It copies keys and rows into large
// blocks, because the collector would otherwise have hundreds of thousands of objects to mark. The zero value is empty.
type pendingSet struct {
	all   []*pending
	byKey map[string]*pending
	bytes int64

	block []byte
	free  []pending
}

// find returns nil if a key has no change.
func (s *pendingSet) find(key []byte) *pending { return s.byKey[string(key)] }

// add returns a new change for a key that has none.
func (s *pendingSet) add(key []byte) *pending {
	if s.byKey == nil {
		s.byKey = map[string]*pending{}
	}
	if len(s.free) == 0 {
		s.free = make([]pending, min(len(s.all)+1, 1024))
	}

	p := &s.free[0]
	s.free = s.free[1:]

	// Nothing writes to this part of a block again.
	stored := s.store(key)
	p.key = unsafe.String(unsafe.SliceData(stored), len(stored))

	s.all, s.byKey[p.key] = append(s.all, p), p
	s.bytes += pendingOverhead
	return p
}

// setRow copies the row of a change.
func (s *pendingSet) setRow(p *pending, data []byte) {
	if len(data) <= cap(p.data) && p.data != nil {
		p.data = append(p.data[:0], data...)
	} else {
		p.data = s.store(data)
	}
}

func (s *pendingSet) store(data []byte) []byte {
	if len(data) >= cap(s.block)-len(s.block) {
		s.block = make([]byte, 0, max(min(2*cap(s.block), maxBlockBytes), minBlockBytes, len(data)))
		s.bytes += int64(cap(s.block))
	}

	start := len(s.block)
	s.block = append(s.block, data...)
	return slices.Clip(s.block[start:])
}

// sorted returns the changes in the order of their keys. It sorts copies of their first bytes, because reading the keys
// themselves misses the processor's cache.
func (s *pendingSet) sorted() []*pending {
	type item struct {
		start [3]uint64
		*pending
	}

	items := make([]item, len(s.all))
	for i, p := range s.all {
		var start [24]byte
		copy(start[:], p.key)

		items[i].pending = p
		for word := range items[i].start {
			items[i].start[word] = binary.BigEndian.Uint64(start[8*word:])
		}
	}

	slices.SortFunc(items, func(a, b item) int {
		for word := range a.start {
			if a.start[word] != b.start[word] {
				return cmp.Compare(a.start[word], b.start[word])
			}
		}
		return strings.Compare(a.key, b.key)
	})

	sorted := make([]*pending, len(items))
	for i := range items {
		sorted[i] = items[i].pending
	}
	return sorted
}
