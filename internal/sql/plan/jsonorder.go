package plan

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// CheckOrders refuses a new strict plan that orders JSON. That is text here, so 9 would come after 10, unlike in Postgres.
func (p *Plan) CheckOrders() error {
	if !p.ordersJSON || !p.IsStrict() {
		return nil
	}

	return sqlstate.FeatureNotSupported.Errorf("JSON cannot be ordered by its values; take one with ->> and cast it, " +
		"or cast the JSON to text to order it by its characters")
}

// sortsJSON reports whether a window or an aggregate orders JSON. The checker refuses to compare it.
func sortsJSON(root *Step) (found bool) {
	sorts := func(keys []SortKey) {
		found = found || slices.ContainsFunc(keys, func(k SortKey) bool { return k.Expr.Type.Has(types.KindJSON) })
	}

	root.Walk(func(s *Step) {
		switch op := s.Op.(type) {
		case *Over:
			sorts(op.OrderBy)
		case *Top:
			sorts(op.OrderBy)
		case *Aggregate:
			for _, call := range op.Calls {
				sorts(call.OrderBy)
			}
		}
	})

	return found
}
