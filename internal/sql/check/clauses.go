package check

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators for the clauses of an aggregate function, which follow its arguments. The planner moves them to steps,
// so no plan contains them.
const (
	OpFilter   syntax.Operator = "FILTER"   // the condition
	OpSortKey  syntax.Operator = "SORT KEY" // the key; Index has the bits Descending and NullsFirst
	OpGrouping syntax.Operator = "GROUPING" // a call of GROUPING, with its keys
)

// The bits in the Index of an OpSortKey.
const (
	Descending = 1 << iota
	NullsFirst
)

// callWithClauses checks a call with its ORDER BY, FILTER and OVER.
func (c *Checker) callWithClauses(e *syntax.Call) (*Expr, error) {
	switch {
	case e.Over != nil:
		return c.window(e)
	case windowFunctions(e.Name.Value) != nil && !e.WithinGroup:
		return nil, e.Pos.Failf(sqlstate.WrongObjectType,
			"%s is a window function; add OVER (ORDER BY …)", e.Name.Value)
	case e.Name.Value == "GROUPING":
		return c.grouping(e)
	}

	out, err := c.filteredCall(e)
	if err == nil && out.Op == OpAggregate && out.Find(OpOuter) != nil && out.Find(OpColumn) == nil {
		// The standard gives such a call to the outer query, and computing it here would give another result.
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"an aggregate function of only an outer query's columns is not supported in a subquery; "+
				"compute %s in a derived table first", syntax.Shorten(e.Text))
	}

	return out, err
}

// filteredCall checks a call with its ORDER BY and FILTER.
func (c *Checker) filteredCall(e *syntax.Call) (*Expr, error) {
	if e.WithinGroup {
		return c.withinGroup(e)
	}

	out, err := c.call(e)
	switch {
	case err != nil || e.Filter == nil && e.OrderBy == nil:
		return out, err
	case out.Op != OpAggregate:
		return nil, e.Pos.Failf(sqlstate.WrongObjectType,
			"FILTER and ORDER BY need an aggregate function, and %s is none; remove them", e.Name.Value)
	}

	keys, err := c.sortKeys(e.OrderBy)
	if err != nil {
		return nil, err
	}
	out.Args = append(out.Args, keys...)

	if e.Filter == nil {
		return out, nil
	}

	condition, err := c.check(e.Filter)
	if err == nil {
		condition, err = c.Condition(condition, "FILTER")
	}
	if err != nil {
		return nil, err
	}

	out.Args = append(out.Args, &Expr{Op: OpFilter, Args: []*Expr{condition}})
	return out, nil
}

// withinGroup checks f(x) WITHIN GROUP (ORDER BY y) as f(y, x), with a last argument TRUE for a descending order.
func (c *Checker) withinGroup(e *syntax.Call) (*Expr, error) {
	switch name := e.Name.Value; {
	case name != "PERCENTILE_CONT" && name != "PERCENTILE_DISC" && name != "MODE":
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"WITHIN GROUP is not supported for %s, only for PERCENTILE_CONT, PERCENTILE_DISC and "+
				"MODE; put ORDER BY after the arguments, or in OVER", syntax.Shorten(name))
	case len(e.OrderBy) != 1:
		return nil, e.Pos.Errorf("WITHIN GROUP of %s sorts by one expression; remove the others", name)
	}

	plain := *e
	plain.CallClauses = syntax.CallClauses{Filter: e.Filter}
	plain.Args = slices.Concat([]syntax.Expr{e.OrderBy[0].Expr}, e.Args)
	if e.OrderBy[0].Descending {
		plain.Args = append(plain.Args, checked{Bool(true)})
	}

	return c.filteredCall(&plain)
}

func (c *Checker) sortKeys(order []syntax.Order) (keys []*Expr, err error) {
	for _, o := range order {
		e, err := c.check(o.Expr)
		if err != nil {
			return nil, err
		}
		if e.Type.Has(types.KindMap) {
			return nil, e.Failf(sqlstate.UndefinedFunction,
				"maps have no order, so ORDER BY cannot use %s; use one of its values", e)
		}

		key := &Expr{Op: OpSortKey, Args: []*Expr{e}}
		if o.Descending {
			key.Index |= Descending
		}
		if o.NullsFirst {
			key.Index |= NullsFirst
		}
		keys = append(keys, key)
	}

	return keys, nil
}

func (c *Checker) grouping(e *syntax.Call) (*Expr, error) {
	const maxKeys = 31 // the bits of the result

	if len(e.Args) == 0 || len(e.Args) > maxKeys || e.Distinct || e.Filter != nil || e.OrderBy != nil {
		return nil, e.Pos.Errorf("GROUPING takes from 1 to %d expressions of GROUP BY, and nothing else", maxKeys)
	}

	keys, err := c.checkAll(e.Args)
	return &Expr{Op: OpGrouping, Name: "GROUPING", Args: keys, Type: types.Of(types.KindInt)}, err
}

// RequireScalar returns an error if an expression needs more than one row, or gives more than one value.
func RequireScalar(e *Expr, clause string) error {
	for _, op := range []syntax.Operator{OpAggregate, OpExplode} {
		if call := e.Find(op); call != nil {
			return call.Failf(sqlstate.GroupingError, "%s cannot use %s; compute it in a subquery", clause, call.Name)
		}
	}

	return refuseWindows(e, clause)
}

// refuseWindows returns an error if an expression has a function that only SELECT and ORDER BY can have.
func refuseWindows(e *Expr, clause string) error {
	if call := e.Find(OpWindow); call != nil {
		return call.Failf(sqlstate.WindowingError,
			"%s cannot use the window function %s; select it in a subquery, and use that column",
			clause, call.Name)
	}
	if call := e.Find(OpGrouping); call != nil {
		return call.Failf(sqlstate.GroupingError, "%s cannot use GROUPING; it belongs in SELECT and HAVING", clause)
	}

	return nil
}
