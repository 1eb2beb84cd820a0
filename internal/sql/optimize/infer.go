package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// distinct returns conditions without repeats.
func distinct(conditions []*check.Expr) []*check.Expr {
	var list check.List
	for _, e := range conditions {
		if list.Index(e) < 0 {
			list.Add(e)
		}
	}

	return list.Exprs
}

// factored returns the conjuncts of a condition, which may be nil. What all alternatives of an OR have in common
// becomes a conjunct of its own, so that a join can find its key in there.
func factored(condition *check.Expr) (out []*check.Expr) {
	for _, e := range conjuncts(condition) {
		switch {
		case e.Op == check.OpConstant && e.Value.V == true:
		case e.Op == syntax.Or && !e.IsVolatile():
			out = append(out, factoredOr(e)...)
		default:
			out = append(out, e)
		}
	}

	return out
}

func factoredOr(or *check.Expr) []*check.Expr {
	alternatives := mapped(operands(or, syntax.Or), conjuncts)

	common := alternatives[0]
	for _, alternative := range alternatives[1:] {
		common, _ = split(common, memberOf(alternative))
	}
	if len(common) == 0 {
		return []*check.Expr{or}
	}

	isCommon := memberOf(common)
	rests := make([]*check.Expr, len(alternatives))
	for i, alternative := range alternatives {
		_, rest := split(alternative, isCommon)
		if len(rest) == 0 {
			return common // this alternative needs nothing more
		}
		rests[i] = check.And(rest...)
	}

	return append(common, check.Or(rests...))
}

func memberOf(exprs []*check.Expr) func(*check.Expr) bool {
	var list check.List
	for _, e := range exprs {
		list.Add(e)
	}

	return func(e *check.Expr) bool { return list.Index(e) >= 0 }
}

// implied returns a condition that follows from an OR and uses none of some columns, or nil. From
// (a = 1 AND b = 2) OR (a = 3 AND b = 4) follows a = 1 OR a = 3.
func implied(or *check.Expr, unknown set) *check.Expr {
	if or.Op != syntax.Or {
		return nil
	}

	var parts []*check.Expr
	for _, alternative := range operands(or, syntax.Or) {
		known, _ := split(conjuncts(alternative), func(e *check.Expr) bool { return !mentions(e, unknown) && cannotFail(e) })
		if len(known) == 0 {
			return nil
		}
		parts = append(parts, check.And(known...))
	}

	return check.Or(parts...)
}

// cannotFail reports whether a condition only compares, so that testing it for more rows can raise no error.
func cannotFail(e *check.Expr) bool {
	switch e.Op {
	case check.OpColumn, check.OpConstant, check.OpField, syntax.And, syntax.Or, syntax.Not, syntax.IsNull,
		syntax.IsDistinct, syntax.Between, syntax.In, syntax.Like:
	default:
		if !isComparison(e) {
			return false
		}
	}

	return !slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return !cannotFail(arg) })
}

// equalColumns returns the columns that a condition equates, if they have one type in which equality is transitive.
func equalColumns(e *check.Expr) (a, b *check.Expr, ok bool) {
	if e.Op != syntax.Equal {
		return nil, nil, false
	}

	a, b = e.Args[0], e.Args[1]
	isPlain := a.Type.Equal(b.Type) && a.Type.Kind != types.KindDouble && !a.Type.IsNested()

	return a, b, isPlain && a.Op == check.OpColumn && b.Op == check.OpColumn
}

// withConstants adds b = 1 to a = b AND a = 1, so that both sides of a join can skip records.
func withConstants(conditions []*check.Expr) []*check.Expr {
	fixed := map[int]*check.Expr{}
	for _, e := range conditions {
		if e.Op == syntax.Equal && e.Args[0].Op == check.OpColumn && e.Args[1].Op == check.OpConstant {
			fixed[e.Args[0].Index] = e
		}
	}

	for _, e := range conditions {
		a, b, ok := equalColumns(e)
		if ok && fixed[a.Index] == nil {
			a, b = b, a
		}
		if ok && fixed[a.Index] != nil && fixed[b.Index] == nil {
			fixed[b.Index] = withArgs(fixed[a.Index], b, fixed[a.Index].Args[1])
			conditions = append(conditions, fixed[b.Index])
		}
	}

	return conditions
}
