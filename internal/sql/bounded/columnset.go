package bounded

import (
	"maps"

	"github.com/klamm/klamm/internal/sql/check"
)

// columnSet has the columns of a step that its consumer reads, or is nil for all. An operator that keeps rows leaves out the
// others, such as the keys that only it needs, and gives NULL for them.
type columnSet map[int]bool

func setOf(columns []int) columnSet {
	s := columnSet{}
	for _, column := range columns {
		s[column] = true
	}
	return s
}

// columnsOf returns the columns that some expressions read.
func columnsOf(exprs ...*check.Expr) columnSet { return columnSet{}.with(exprs...) }

// with returns a set that also has the columns of some expressions, which may be nil.
func (s columnSet) with(exprs ...*check.Expr) columnSet {
	if s == nil {
		return nil
	}

	s = maps.Clone(s)
	for _, e := range exprs {
		if e == nil {
			continue
		}

		e.Walk(func(e *check.Expr) {
			if e.Op == check.OpColumn {
				s[e.Index] = true
			}
		})
	}
	return s
}

// between returns the columns from first to before end, in order and counted from first.
func (s columnSet) between(first, end int) (columns []int) {
	for column := first; column < end; column++ {
		if s == nil || s[column] {
			columns = append(columns, column-first)
		}
	}
	return columns
}
