package optimize

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// columnsOf returns the columns that expressions use.
func columnsOf(exprs ...*check.Expr) (columns set) {
	for _, e := range exprs {
		e.Walk(func(e *check.Expr) {
			if e.Op == check.OpColumn {
				columns.add(e.Index)
			}
		})
	}

	return columns
}

// mentions reports whether an expression uses any of some columns.
func mentions(e *check.Expr, columns set) bool {
	return e.Op == check.OpColumn && columns.has(e.Index) ||
		slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return mentions(arg, columns) })
}

// split returns the conditions for which test is true, and the others.
func split(conditions []*check.Expr, test func(*check.Expr) bool) (yes, no []*check.Expr) {
	for _, e := range conditions {
		if test(e) {
			yes = append(yes, e)
		} else {
			no = append(no, e)
		}
	}

	return yes, no
}

// operands returns what a chain of one operator, such as AND, joins. e may be nil.
func operands(e *check.Expr, op syntax.Operator) (list []*check.Expr) {
	var collect func(*check.Expr)
	collect = func(e *check.Expr) {
		if e.Op != op {
			list = append(list, e)
			return
		}
		for _, arg := range e.Args {
			collect(arg)
		}
	}

	if e != nil {
		collect(e)
	}
	return list
}

func conjuncts(e *check.Expr) []*check.Expr { return operands(e, syntax.And) }

// definitions has the expressions of some columns.
type definitions map[int]*check.Expr

func definitionsOf(columns []int, exprs []*check.Expr) definitions {
	d := definitions{}
	for i, e := range exprs {
		d[columns[i]] = e
	}

	return d
}

// inline replaces columns with their expressions. e may be nil.
func (d definitions) inline(e *check.Expr) *check.Expr {
	if e == nil {
		return nil
	}

	return e.Rewrite(func(e *check.Expr) *check.Expr {
		if e.Op == check.OpColumn {
			return d[e.Index]
		}
		return nil
	})
}

// canInline reports whether inline keeps the meaning of an expression, which may be nil, and does not make it huge.
func (d definitions) canInline(e *check.Expr) bool {
	const maxAdded = 1000

	if e == nil {
		return true
	}

	ok, added := true, 0
	hasLambda := e.Find(check.OpLambda) != nil
	e.Walk(func(column *check.Expr) {
		definition := d[column.Index]
		if !ok || column.Op != check.OpColumn || definition == nil || definition.Op == check.OpColumn {
			return
		}

		// A lambda numbers its variables by its depth, and treats arithmetic with NULL in its own way.
		definition.Walk(func(*check.Expr) { added++ })
		ok = added <= maxAdded && !hasLambda && !definition.IsVolatile()
	})

	return ok
}

// equated returns the operands of an equality, converted to one type, if one uses only the first of two sets of columns
// and the other only the second.
func equated(e *check.Expr, first, second set) (a, b *check.Expr, ok bool) {
	if e.Op != syntax.Equal {
		return nil, nil, false
	}

	return opposite(e, first, second)
}

// opposite is equated for any comparison of two values.
func opposite(e *check.Expr, first, second set) (a, b *check.Expr, ok bool) {
	a, b = e.Args[0], e.Args[1]
	if mentions(a, second) {
		a, b = b, a
	}

	isDivided := mentions(a, first) && !mentions(a, second) && mentions(b, second) && !mentions(b, first)
	if !isDivided || e.IsVolatile() || a.Type.Has(types.KindMap) {
		return nil, nil, false
	}

	return check.Widen(a, b)
}

// withArgs returns an operation like e with other operands.
func withArgs(e *check.Expr, args ...*check.Expr) *check.Expr {
	changed := *e
	changed.Args = args

	return &changed
}

func isComparison(e *check.Expr) bool {
	switch e.Op {
	case syntax.Equal, syntax.NotEqual, syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
		return true
	}

	return false
}

// isNeverNull reports whether a condition is always true or false. In ksqlDB's dialect, comparisons are.
func isNeverNull(e *check.Expr) bool {
	if e.Op == syntax.And || e.Op == syntax.Not {
		return !slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return !isNeverNull(arg) })
	}

	return isComparison(e) && !e.Standard
}

// rejectsNulls reports whether a condition cannot be true if all of some columns are NULL.
func rejectsNulls(e *check.Expr, columns set) bool {
	rejects := func(arg *check.Expr) bool { return rejectsNulls(arg, columns) }
	isNull := func(arg *check.Expr) bool { return becomesNull(arg, columns) }

	switch {
	case e.Op == syntax.And:
		return slices.ContainsFunc(e.Args, rejects)
	case e.Op == syntax.Or:
		return rejects(e.Args[0]) && rejects(e.Args[1])
	case isComparison(e), e.Op == syntax.Between, e.Op == syntax.Like:
		return slices.ContainsFunc(e.Args, isNull)
	case e.Op == syntax.In:
		return isNull(e.Args[0])
	case e.Op == syntax.Not && e.Args[0].Op == syntax.IsNull:
		return isNull(e.Args[0].Args[0])
	}

	return isNull(e)
}

// becomesNull reports whether an expression is certain to be NULL if all of some columns are.
func becomesNull(e *check.Expr, columns set) bool {
	switch e.Op {
	case check.OpColumn:
		return columns.has(e.Index)
	case check.OpCast, check.OpField:
		return becomesNull(e.Args[0], columns)
	case syntax.Add, syntax.Subtract, syntax.Multiply, syntax.Divide, syntax.Remainder, syntax.Negate:
		return e.Type.IsNumber() && slices.ContainsFunc(e.Args, func(arg *check.Expr) bool { return becomesNull(arg, columns) })
	}

	return false
}
