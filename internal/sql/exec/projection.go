package exec

import (
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators of a topology keep no row after they have returned: they copy or encode it. So a row's memory can serve
// the next record, which saves most allocations. The values in a row are never reused. The same goes for the rows that
// are read from a repartition topic or found by a join (NewLendingDecoder).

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
