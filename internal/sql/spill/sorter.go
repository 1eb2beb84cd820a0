package spill

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// Sorter sorts any number of rows. Rows that tie keep their order.
type Sorter struct {
	memory  Holder
	compare func(a, b types.Row) int
	top     int

	rows  []numberedRow
	added int
	// cutoff is nil, or a row that top rows do not follow. So no later row is needed unless it precedes this one.
	cutoff types.Row
	runs   []*Run // each is sorted, and has later rows than the one before
	widest int    // the bytes of the largest row
}

type numberedRow struct {
	row    types.Row
	number int
}

// NewSorter returns a sorter that gives the first top rows, or all if top is 0. The caller must close it.
func (s *Space) NewSorter(compare func(a, b types.Row) int, top int) *Sorter {
	return &Sorter{memory: s.NewHolder(), compare: compare, top: top}
}

// Add adds a copy of a row.
func (s *Sorter) Add(row types.Row) error {
	// slack keeps a small top from sorting for each row.
	const slack = 32

	if s.cutoff != nil && s.compare(row, s.cutoff) >= 0 {
		return nil
	}

	size := RowBytes(row)
	s.rows = append(s.rows, numberedRow{slices.Clone(row), s.added})
	s.added++
	s.widest = max(s.widest, size)
	if err := s.memory.Add(size); err != nil {
		return err
	}

	switch {
	case s.top > 0 && (len(s.rows)-slack)/2 >= s.top:
		s.sort()
	case s.memory.IsFull():
		return s.spill()
	}
	return nil
}

// Cutoff returns nil, or a row after which no row is needed. The row never changes.
func (s *Sorter) Cutoff() types.Row { return s.cutoff }

// sort sorts the rows in memory, and drops the ones beyond top.
func (s *Sorter) sort() {
	slices.SortFunc(s.rows, func(a, b numberedRow) int {
		if order := s.compare(a.row, b.row); order != 0 {
			return order
		}
		return cmp.Compare(a.number, b.number)
	})
	if s.top == 0 || len(s.rows) < s.top {
		return
	}

	for _, dropped := range s.rows[s.top:] {
		s.memory.Remove(RowBytes(dropped.row))
	}
	s.rows = slices.Delete(s.rows, s.top, len(s.rows))
	s.cutoff = s.rows[s.top-1].row
}

func (s *Sorter) spill() error {
	s.sort()
	run, err := s.write(&memoryCursor{s})
	s.runs = append(s.runs, run)
	return err
}

// write returns a run even after an error.
func (s *Sorter) write(c Cursor) (*Run, error) {
	run := s.memory.space.NewRun()
	if err := Drain(c, run.Add); err != nil {
		return run, err
	}
	return run, run.Finish()
}

// Sorted returns the rows in order. Call it once, after the last Add.
func (s *Sorter) Sorted() (Cursor, error) {
	if s.runs == nil {
		s.sort()
		return &memoryCursor{s}, nil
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
		run, err := s.write(newMerger(merged, s.compare, s.top))
		for _, old := range merged {
			old.Close()
		}

		s.runs = slices.Replace(s.runs, first, first+fanIn, run)
		if err != nil {
			return nil, err
		}
	}
	return newMerger(s.runs, s.compare, s.top), nil
}

// Each passes the rows in order to each, which may keep them, and closes the sorter.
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

	s.rows, s.runs = nil, nil
	s.memory.Release()
}

// memoryCursor takes the rows out of a sorter's memory, which leaves room for the operators after it.
type memoryCursor struct{ sorter *Sorter }

// Next implements Cursor.
func (c *memoryCursor) Next() (types.Row, bool, error) {
	s := c.sorter
	if len(s.rows) == 0 {
		s.rows = nil
		return nil, false, nil
	}

	row := s.rows[0].row
	s.rows[0].row = nil
	s.rows = s.rows[1:]
	s.memory.Remove(RowBytes(row))

	err := s.memory.space.Err()
	return row, err == nil, err
}

// Close implements Cursor.
func (*memoryCursor) Close() {}
