package table

import (
	"fmt"
	"runtime"
	"slices"
	"sync"

	"github.com/klamm/klamm/internal/foundation/text"
)

// maxWorkers limits the goroutines that read a table.
const maxWorkers = 8

// survey is what one goroutine has found in some consecutive parts of a table.
type survey struct {
	columns         []*column
	repeated, short int
	firstShort      []text.Row // without their cells
	err             error      // at which it has stopped
}

// workers returns how many goroutines read the table.
func (r *reader) workers() int { return max(min(runtime.GOMAXPROCS(0), maxWorkers, len(r.parts)), 1) }

// scanRows checks the rows, and shows each column its cells.
func (r *reader) scanRows() error {
	surveys := make([]survey, r.workers())

	var running sync.WaitGroup
	for i := range surveys {
		parts := r.parts[i*len(r.parts)/len(surveys) : (i+1)*len(r.parts)/len(surveys)]
		running.Go(func() { surveys[i] = r.survey(parts) })
	}
	running.Wait()

	// In this order, the messages and the error are the same as in one pass from the top.
	var repeated, short int
	for _, s := range surveys {
		for _, row := range s.firstShort[:min(len(s.firstShort), max(maxNamedRows-short, 0))] {
			r.Note("line %d has only %d of %d cells; the columns from %s on are read as empty",
				row.Line, row.Width, len(r.columns), r.columns[row.Width].name)
		}
		if s.err != nil {
			return s.err
		}

		repeated += s.repeated
		short += s.short
		for i, c := range r.columns {
			c.merge(s.columns[i])
		}
	}

	if short > maxNamedRows {
		r.Note("%d rows have too few cells; --dry-run checks a file and writes nothing", short)
	}
	if repeated > 0 {
		r.Note("lines that repeat the header are skipped: %d", repeated)
	}
	return nil
}

// survey reads some parts with its own copies of the columns.
func (r *reader) survey(parts []text.Part) (s survey) {
	for _, c := range r.columns {
		s.columns = append(s.columns, c.clone())
	}

	for _, part := range parts {
		for row, err := range part.Rows {
			if err == nil {
				err = r.observe(&s, row)
			}
			if err != nil {
				s.err = err
				return s
			}
		}
	}
	return s
}

// observe adds a row to a survey.
func (r *reader) observe(s *survey, row text.Row) error {
	switch {
	case row.Line <= r.header.Line:
		return nil
	case r.repeatsHeader(row):
		s.repeated++
		return nil
	}

	if err := r.checkRow(row); err != nil {
		return &text.LineError{Line: row.Line, Err: err}
	}
	if row.Width < len(r.columns) {
		s.short++
		if s.short <= maxNamedRows {
			s.firstShort = append(s.firstShort, text.Row{Line: row.Line, Width: row.Width})
		}
	}

	for i, content := range row.Cells {
		s.columns[i].observe(cell{row.Line, content})
	}
	return nil
}

// repeatsHeader reports whether a row is the header again, as in files that were joined.
func (r *reader) repeatsHeader(row text.Row) bool {
	return r.header.Line > 0 && len(row.Cells) > 1 && slices.Equal(row.Cells, r.header.Cells)
}

func (r *reader) checkRow(row text.Row) error {
	if len(row.Cells) > len(r.columns) {
		return fmt.Errorf("the row has %d cells, and the header %d; put cells that contain a delimiter in quotes, "+
			"or name the header's line with --header-line", len(row.Cells), len(r.columns))
	}
	if r.key >= 0 && cellAt(row, r.key) == "" {
		return fmt.Errorf("the key in column %s is empty; fill it in, or leave out --key-column", r.Key)
	}
	return nil
}

// clone returns a column that observes cells apart from c.
func (c *column) clone() *column {
	clone := *c
	if c.times != nil {
		clone.times = new(*c.times)
	}
	return &clone
}

// merge adds what a clone has observed further down.
func (c *column) merge(below *column) {
	c.filled += below.filled
	c.booleans += below.booleans
	c.point.merge(below.point)
	c.comma.merge(below.comma)
	c.ambiguous.keepFirst(below.ambiguous)
	c.ambiguousDate.keepFirst(below.ambiguousDate)
	c.escaped.keepFirst(below.escaped)

	if ts := c.times; ts != nil {
		ts.dayFirst = ts.dayFirst || below.times.dayFirst
		ts.monthFirst = ts.monthFirst || below.times.monthFirst
		ts.largest = max(ts.largest, below.times.largest)
	}
}

func (r *reading) merge(below reading) {
	r.numbers += below.numbers
	r.fraction = r.fraction || below.fraction
	r.misfit.keepFirst(below.misfit)
	r.changed.keepFirst(below.changed)
}
