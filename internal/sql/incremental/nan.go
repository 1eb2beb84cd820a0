package incremental

import (
	"bytes"
	"math"
	"slices"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// checkOrderOfNaN stops a view whose state has a NaN that it has ordered before all numbers, because it could not take that row
// back. A version in function.CurrentVersions would stop every view that compares anything, though hardly any has a NaN.
func (c *Circuit) checkOrderOfNaN() {
	if c.head.SortsNaNLast || !c.usesDoubles {
		return
	}

	// A NaN may have either sign, and programs differ in its last bits.
	var patterns [][]byte
	for _, sign := range []float64{1, -1} {
		encoded := types.AppendValue(nil, math.Copysign(math.NaN(), sign))
		patterns = append(patterns, encoded[:len(encoded)-1])
	}

	hasNaN := false
	c.env.State.Scan(nil, bytes.Repeat([]byte{0xff}, 16), func(key, value []byte) bool {
		hasNaN = slices.ContainsFunc(patterns, func(p []byte) bool { return bytes.Contains(key, p) || bytes.Contains(value, p) })
		return !hasNaN
	})
	if hasNaN {
		must(&materialize.LostError{Reason: "its state has a NaN that an earlier release has sorted before all numbers"})
	}

	c.head.SortsNaNLast = true
}

func usesDoubles(p *plan.Plan) (uses bool) {
	p.Root.Walk(func(s *plan.Step) {
		for _, root := range s.Exprs() {
			root.Walk(func(e *check.Expr) { uses = uses || e.Type.Has(types.KindDouble) })
		}
	})

	return uses
}
