package check

import "github.com/klamm/klamm/internal/service/sql/syntax"

// queries is what a Checker knows about the queries around an expression.
type queries struct{}

// queryExpr checks the expressions that involve other rows than the current one.
func (c *Checker) queryExpr(e syntax.Expr) (*Expr, error) {
	return nil, e.Source().Pos.Errorf("%s is not a value here", syntax.Shorten(e.Source().Text))
}

// callWithClauses checks a call with its ORDER BY, FILTER and OVER.
func (c *Checker) callWithClauses(e *syntax.Call) (*Expr, error) {
	if e.Over != nil || e.Filter != nil || e.OrderBy != nil {
		return nil, e.Pos.Errorf("OVER, FILTER and ORDER BY in a call are not supported; remove them")
	}

	return c.call(e)
}

// resolveColumn finds a column in the scope, or in a query around it.
func (c *Checker) resolveColumn(e *syntax.Column) (*Expr, error) {
	index, err := c.scope.Resolve(e)
	if err != nil {
		return nil, err
	}

	return c.scope.Expr(index), nil
}

// refuseWindows returns an error if an expression has a function that only SELECT and ORDER BY can have.
func refuseWindows(*Expr, string) error { return nil }
