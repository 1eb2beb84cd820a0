package spill

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// KeyFunc appends the bytes by which a row is sorted. No key may begin a longer one, as with types.AppendOrdered.
type KeyFunc func(dst []byte, row types.Row) []byte

// Sorter sorts any number of rows. Rows that tie keep their order.
//
// It keeps a row as an entry: the length of its key, the key, and the packed values. Entries are the same in memory and on
// disk, so a row is unpacked only once, when it leaves.
type Sorter struct {
	memory    Holder
	appendKey KeyFunc
	top       int

	entries arena
	count   int
	// cutoff is nil, or a row that top rows do not follow. So no later row is needed unless it precedes this one.
	cutoff    types.Row
	cutoffKey []byte
	runs      []*Run // each is sorted, and has later rows than the one before
	widest    int    // the bytes of the largest entry

	key, entry []byte // buffers
}

func keyOf(entry []byte) []byte {
	key, _ := cutSized(entry)
	return key
}

// NewSorter returns a sorter that gives the first top rows, or all if top is 0. appendKey may be nil if all rows come from
// AddKeyed. The caller must close the sorter.
func (s *Space) NewSorter(appendKey KeyFunc, top int) *Sorter {
	return &Sorter{memory: s.NewHolder(), appendKey: appendKey, top: top}
}

// Add adds a copy of a row.
func (s *Sorter) Add(row types.Row) error {
	s.key = s.appendKey(s.key[:0], row)
	return s.AddKeyed(s.key, row)
}

// AddKeyed is Add for a row whose key is known, and need not be among its values.
func (s *Sorter) AddKeyed(key []byte, row types.Row) error {
	// slack keeps a small top from sorting for each row.
	const slack = 32

	if s.cutoff != nil && bytes.Compare(key, s.cutoffKey) >= 0 {
		return nil
	}

	s.entry = types.PackRow(append(binary.AppendUvarint(s.entry[:0], uint64(len(key))), key...), row)
	if err := s.keep(s.entry); err != nil {
		return err
	}

	switch {
	case s.top > 0 && (s.count-slack)/2 >= s.top:
		return s.trim()
	case s.memory.IsFull():
		return s.spill()
	}
	return nil
}

func (s *Sorter) keep(entry []byte) error {
	_, allocated := s.entries.add(entry)
	s.count++
	s.widest = max(s.widest, len(entry))

	// Allocating the items starts a collection when the most is in use, and the heap may then grow to twice that. The extra
	// quarter keeps this within the budget.
	return s.memory.Add(allocated + allocated/4 + itemBytes)
}

// Cutoff returns nil, or a row after which no row is needed. The row never changes.
func (s *Sorter) Cutoff() types.Row { return s.cutoff }

// sort takes the entries out of the sorter, in order and without the ones beyond top. Its memory stays charged until the cursor
// is closed.
func (s *Sorter) sort() (*memoryCursor, error) {
	sorted := &memoryCursor{entries: s.entries, memory: &s.memory}
	sorted.items = sortEntries(&sorted.entries, s.count)
	s.memory.Remove(s.count * itemBytes / 2) // the spare items
	s.entries, s.count = arena{}, 0

	if s.top == 0 || len(sorted.items) < s.top {
		return sorted, nil
	}

	sorted.items = sorted.items[:s.top]
	key, packed := cutSized(sorted.entries.get(sorted.items[s.top-1].ref))

	var err error
	s.cutoffKey = append(s.cutoffKey[:0], key...)
	s.cutoff, err = new(types.Unpacker).AppendRow(types.Row{}, packed)
	return sorted, err
}

// trim drops the rows beyond top.
func (s *Sorter) trim() error {
	sorted, err := s.sort()
	s.memory.Release()

	for i := 0; i < len(sorted.items) && err == nil; i++ {
		err = s.keep(sorted.entries.get(sorted.items[i].ref))
	}
	return err
}

func (s *Sorter) spill() error {
	sorted, err := s.sort()
	if err != nil {
		return err
	}

	run, err := s.write(sorted)
	s.runs = append(s.runs, run)
	return err
}

// write closes the cursor, and returns a run even after an error.
func (s *Sorter) write(c entryCursor) (*Run, error) {
	defer c.Close()

	run := s.memory.space.NewRun()
	for {
		entry, ok, err := c.nextBytes()
		if ok {
			err = run.addBytes(entry)
		}

		switch {
		case err != nil:
			return run, err
		case !ok:
			return run, run.Finish()
		}
	}
}

// Sorted returns the rows in order. Call it once, after the last Add. The caller must close the result.
func (s *Sorter) Sorted() (*SortedRows, error) {
	if s.runs == nil {
		return s.rowsInMemory()
	}
	if err := s.spill(); err != nil {
		return nil, err
	}

	// Each run that is being merged has a page and a row in memory.
	const mostRuns = 64
	fanIn := min(max(s.memory.space.floor/(2*(pageBytes+s.widest)), 2), mostRuns)

	for first := 0; len(s.runs) > fanIn; first++ {
		if first+fanIn > len(s.runs) {
			first = 0
		}

		merged := s.runs[first : first+fanIn]
		run, err := s.write(newMerger(merged, s.top))
		for _, old := range merged {
			old.Close()
		}

		s.runs = slices.Replace(s.runs, first, first+fanIn, run)
		if err != nil {
			return nil, err
		}
	}
	return &SortedRows{sorter: s, entries: newMerger(s.runs, s.top)}, nil
}

// Each passes the rows in order to each, which may keep only their values, and closes the sorter.
func (s *Sorter) Each(each func(types.Row) error) error {
	defer s.Close()

	sorted, err := s.Sorted()
	if err != nil {
		return err
	}
	return Drain(sorted, each)
}

// Close frees the sorter's rows. It may be called again.
func (s *Sorter) Close() {
	for _, run := range s.runs {
		run.Close()
	}

	s.entries, s.count, s.runs = arena{}, 0, nil
	s.memory.Release()
}
