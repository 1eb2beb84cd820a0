package exec

import (
	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// The operators of a topology keep no row after they have returned: stores and topics have its bytes. So a row's memory can serve
// the next record, which saves most allocations. The values in a row are never reused.

// rowPool has rows of one width. A source needs several, because each of its tasks decodes a record ahead.
type rowPool struct {
	width int
	free  []types.Row
}

// get returns a row of NULLs.
func (p *rowPool) get() types.Row {
	last := len(p.free) - 1
	if last < 0 {
		return make(types.Row, p.width)
	}
	row := p.free[last]
	p.free = p.free[:last]
	return row
}

// put takes back the result of get. It ignores nil.
func (p *rowPool) put(row types.Row) {
	if row != nil {
		clear(row)
		p.free = append(p.free, row)
	}
}

// projection returns a function that computes columns. Its result is valid until its next call.
func projection(columns []eval.Func) func(types.Row) types.Row {
	out := make(types.Row, len(columns))
	return func(row types.Row) types.Row {
		for i, column := range columns {
			out[i] = column(row)
		}
		return out
	}
}
