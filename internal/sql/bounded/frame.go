package bounded

import (
	"sort"

	"github.com/klamm/klamm/internal/sql/plan"
)

// span is the rows of a partition from start to before end. It is empty unless end is greater.
type span struct{ start, end int }

func (s span) rows() int { return max(s.end-s.start, 0) }

func (s span) within(other span) span { return span{max(s.start, other.start), min(s.end, other.end)} }

// frame is the rows that a function sees, in order. Only an exclusion makes it use more than the first span.
type frame [3]span

func (f frame) rows() int { return f[0].rows() + f[1].rows() + f[2].rows() }

func (p *partition) frame(call *windowCall, at position) frame {
	whole := span{0, p.rows.Len()}
	if start := call.frame.Start; start.Kind != plan.DefaultBound && start.Kind != plan.Unbounded {
		whole.start = p.bound(call.frame.Unit, start, call.startValue, at, 0)
	}
	if end := call.frame.End; end.Kind != plan.Unbounded {
		whole.end = p.bound(call.frame.Unit, end, call.endValue, at, 1)
	}

	current := span{at.row, at.row + 1}
	excluded, kept := span{at.firstPeer, p.groups[at.group+1]}, span{}
	switch call.frame.Exclude {
	case plan.ExcludeNothing:
		return frame{whole}
	case plan.ExcludeCurrentRow:
		excluded = current
	case plan.ExcludeTies:
		kept = current
	}

	before, after := span{0, excluded.start}, span{excluded.end, p.rows.Len()}
	return frame{before.within(whole), kept.within(whole), after.within(whole)}
}

// bound returns the first row of a bound if past is 0, and the row after its last one if past is 1. value is the column
// with its Value.
func (p *partition) bound(unit plan.FrameUnit, b plan.FrameBound, value int, at position, past int) int {
	offset := 0
	switch b.Kind {
	case plan.Preceding:
		offset = -int(min(b.Offset, int64(p.rows.Len())))
	case plan.Following:
		offset = int(min(b.Offset, int64(p.rows.Len())))
	}

	switch {
	case unit == plan.RowsFrame:
		return min(max(at.row+offset+past, 0), p.rows.Len())
	case unit == plan.GroupsFrame:
		return p.groups[min(max(at.group+offset+past, 0), len(p.groups)-1)]
	case b.Value == nil || p.rows.At(at.row)[value] == nil:
		return p.groups[at.group+past]
	}

	by, limit := p.rangeBy, p.rows.At(at.row)[value]
	return sort.Search(p.rows.Len(), func(i int) bool {
		order := compareBy(by, p.rows.At(i)[by.Column], limit)
		return order > 0 || order == 0 && past == 0
	})
}
