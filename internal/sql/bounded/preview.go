package bounded

import (
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/types"
)

// PreviewRows is how many rows a Preview may have.
const PreviewRows = 128

// Previewer wants to see some columns of a scan's rows shortly before it gets them.
//
// An operator with a large hash table waits for memory several times for each row, which takes longer than all its other work.
// For the rows of a preview, it makes each of those reads in a loop of its own, where the processor waits for many at once. The
// rows then find their data in the cache. A preview changes nothing else, so a scan may leave it out.
//
// The rows of a preview are exactly the next ones that the operator gets, and its columns give the same keys as those rows do.
type Previewer struct {
	// Columns are indexes into the source's columns.
	Columns []int
	target  *previewTarget
}

// previewTarget has the functions of the operator that is running. Each may be nil.
type previewTarget struct {
	show      func(Preview)
	newFinder func() Finder
}

// Finder looks up the keys of some rows in a table that does not change during the scan, and appends a result for each. It
// belongs to one goroutine, which need not be the query's own.
type Finder func(found []uint32, rows Preview) []uint32

// Preview is some rows that a scan is about to pass on.
type Preview struct {
	// Values has the rows one after another, with Width values each.
	Values []any
	Width  int
	// Positions says where each of the previewer's columns is in a row.
	Positions []int
	// Found has a Finder's result for each row, or is nil. It stays valid until the rows have been passed on.
	Found []uint32
}

// NewFinder returns nil unless the operator has a use for Preview.Found. Only the query's own goroutine may call it.
func (p Previewer) NewFinder() Finder {
	if p.target.newFinder == nil {
		return nil
	}
	return p.target.newFinder()
}

// Show passes a preview to the operator. Only the query's own goroutine may call it.
func (p Previewer) Show(rows Preview) {
	if p.target.show != nil {
		p.target.show(rows)
	}
}

func (p Preview) rows() int { return len(p.Values) / p.Width }

// appendKey appends the key of a row that consists of the previewer's columns from first to before end.
func (p Preview) appendKey(dst []byte, row, first, end int) []byte {
	for _, position := range p.Positions[first:end] {
		dst = appendKeyValue(dst, p.Values[row*p.Width+position])
	}
	return dst
}

// touch brings the values of the previewer's columns into the cache, as another processor may have written them.
func (p Preview) touch() (sum byte) {
	for _, position := range p.Positions {
		for i := position; i < len(p.Values); i += p.Width {
			sum += types.Touch(p.Values[i])
		}
	}
	return sum
}

// during returns a source that shows its previews to a function.
func (t *previewTarget) during(in source, show func(Preview)) source {
	return func(next Consumer) error {
		t.show = show
		defer func() { t.show = nil }()

		return in(next)
	}
}

// finding returns a source whose previews can have the results of finders.
func (t *previewTarget) finding(in source, newFinder func() Finder) source {
	return func(next Consumer) error {
		t.newFinder = newFinder
		defer func() { t.newFinder = nil }()

		return in(next)
	}
}

// of returns a previewer for the values of some expressions, or none unless they are all columns.
func (t *previewTarget) of(exprs []*check.Expr) []Previewer {
	p := Previewer{target: t}
	for _, e := range exprs {
		if e.Op == check.OpCast && e.Type.Kind == types.KindBigInt && e.Args[0].Type.IsInteger() { // the key stays the same
			e = e.Args[0]
		}
		if e.Op != check.OpColumn {
			return nil
		}
		p.Columns = append(p.Columns, e.Index)
	}

	if p.Columns == nil {
		return nil
	}
	return []Previewer{p}
}

// previewersBelow returns the previewers for the input of a projection.
func previewersBelow(projected []*check.Expr, previewers []Previewer) (below []Previewer) {
	for _, p := range previewers {
		var exprs []*check.Expr
		for _, column := range p.Columns {
			exprs = append(exprs, projected[column])
		}
		below = append(below, p.target.of(exprs)...)
	}
	return below
}
