package check

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// The operators of subqueries. The planner replaces them with joins, so no plan contains them.
const (
	// OpSubquery has the Name of a syntax.SubqueryKind other than ALL, and the Index that Queries.Subquery has
	// returned. Its arguments are bindings, and for ANY the comparison comes before them.
	OpSubquery syntax.Operator = "SUBQUERY"
	OpBinding  syntax.Operator = "BINDING" // gives the slot Index of OpOuter the value of its argument
	OpResult   syntax.Operator = "RESULT"  // the column Index of the subquery, in the comparison of ANY
)

// Queries plans the queries inside expressions.
type Queries interface {
	// Subquery returns a number for the query, and the types of its columns.
	Subquery(*syntax.Select) (id int, columns []types.Type, err error)
}

// queries is what a Checker knows about the queries around an expression.
type queries struct {
	// Queries is nil where an expression cannot have a subquery.
	Queries Queries
	// Windows are the definitions in the WINDOW clause of the current query.
	Windows []syntax.NamedWindow

	enclosing []*enclosingQuery // the innermost is last
	slots     int
	// written has the first subquery with each text in each scope.
	written map[writtenQuery]*Expr
}

type writtenQuery struct {
	text  string
	scope *Column
}

// enclosingQuery has the columns that an inner query may use, and a binding for each one that it does use.
type enclosingQuery struct {
	scope    Scope
	bindings []*Expr
}

// Enclose lets the expressions that are checked during inner use the columns of a scope, as OpOuter. It returns an
// OpBinding for each column that they have used.
func (c *Checker) Enclose(scope Scope, inner func() error) (bindings []*Expr, err error) {
	current := c.scope
	query := &enclosingQuery{scope: scope}

	c.enclosing = append(c.enclosing, query)
	err = inner()
	c.enclosing = c.enclosing[:len(c.enclosing)-1]
	c.scope = current

	return query.bindings, err
}

// resolveColumn finds a column in the scope, or else in the nearest query around it.
func (c *Checker) resolveColumn(e *syntax.Column) (*Expr, error) {
	if len(c.enclosing) > 0 && !c.scope.Has(e) {
		for _, query := range slices.Backward(c.enclosing) {
			if query.scope.Has(e) {
				return c.outerColumn(query, e)
			}
		}
	}

	index, err := c.scope.Resolve(e)
	if err != nil {
		return nil, err
	}

	column := c.scope.Expr(index)
	if len(c.variables) > 0 && column.Find(OpLambda) != nil {
		return nil, e.Pos.Errorf("%s is computed with a lambda, so another lambda cannot use it in a query that keeps "+
			"running; create a stream from the inner query", syntax.Shorten(e.Text))
	}

	for _, arg := range column.Args {
		c.Meter.Hold(arg.TreeSize())
	}

	return column, nil
}

func (c *Checker) outerColumn(query *enclosingQuery, e *syntax.Column) (*Expr, error) {
	index, err := query.scope.Resolve(e)
	if err != nil {
		return nil, err
	}

	column := query.scope.Expr(index)
	column.Source = e.Node

	at := slices.IndexFunc(query.bindings, func(b *Expr) bool { return b.Args[0].Index == index })
	if at < 0 {
		at = len(query.bindings)
		query.bindings = append(query.bindings, &Expr{Op: OpBinding, Index: c.slots, Args: []*Expr{column}})
		c.slots++
	}

	return &Expr{Op: OpOuter, Index: query.bindings[at].Index, Type: column.Type, isRowTime: column.isRowTime}, nil
}

// checked passes an expression through the checker again, as the operand of another.
type checked struct{ expr *Expr }

// Source implements syntax.Expr.
func (e checked) Source() *syntax.Node { return &e.expr.Source }

// Apply checks an operator whose operands are checked already.
func (c *Checker) Apply(op syntax.Operator, source syntax.Node, args ...*Expr) (*Expr, error) {
	e := &syntax.Operation{Node: source, Op: op}
	for _, arg := range args {
		e.Args = append(e.Args, checked{arg})
	}

	return c.check(e)
}

// Call checks a call whose arguments are checked already.
func (c *Checker) Call(name string, source syntax.Node, args ...*Expr) (*Expr, error) {
	e := &syntax.Call{Node: source, Name: syntax.Name{Pos: source.Pos, Value: name}}
	for _, arg := range args {
		e.Args = append(e.Args, checked{arg})
	}

	return c.check(e)
}

// Unify converts expressions, in place, to a type that holds them all. Literals adapt to the other expressions.
func (c *Checker) Unify(exprs []*Expr, what string) (types.Type, error) {
	var order []int
	for _, isText := range []bool{false, true} {
		for i, e := range exprs {
			if isText == (e.Op == OpConstant && e.Type.Kind == types.KindString) {
				order = append(order, i)
			}
		}
	}

	sorted := make([]*Expr, len(exprs))
	for i, from := range order {
		sorted[i] = exprs[from]
	}

	common, err := c.unify(sorted, what)
	for i, to := range order {
		exprs[to] = sorted[i]
	}

	return common, err
}

// queryExpr checks the expressions that involve other rows than the current one.
func (c *Checker) queryExpr(e syntax.Expr) (*Expr, error) {
	switch e := e.(type) {
	case checked:
		return new(*e.expr), nil
	case *syntax.Subquery:
		return c.subquery(e)
	case *syntax.Row:
		return nil, e.Pos.Errorf("a row such as %s can only be compared; for a value, use STRUCT", syntax.Shorten(e.Text))
	}

	return nil, e.Source().Pos.Errorf("%s is not a value here", syntax.Shorten(e.Source().Text))
}

func (c *Checker) subquery(e *syntax.Subquery) (_ *Expr, err error) {
	switch {
	case c.Queries == nil:
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"a subquery is not supported here; run it as a statement of its own")
	case len(c.variables) > 0:
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"a subquery inside a lambda is not supported; compute it in a derived table first")
	}

	out := &Expr{Op: OpSubquery, Name: string(e.Kind), Type: types.Of(types.KindBoolean), Source: e.Node}
	var columns []types.Type
	out.Args, err = c.Enclose(c.scope, func() (err error) {
		out.Index, columns, err = c.Queries.Subquery(e.Query)
		return err
	})
	if err != nil {
		return nil, err
	}

	c.matchEarlier(out)

	if want := max(len(e.Operands), 1); e.Kind != syntax.ExistsQuery && len(columns) != want {
		return nil, e.Query.Pos.Errorf("the subquery has %d columns, and its place needs %d; change what it selects",
			len(columns), want)
	}

	switch e.Kind {
	case syntax.ScalarQuery:
		out.Type = columns[0]
	case syntax.ArrayQuery:
		out.Type = types.ArrayOf(columns[0])
	case syntax.AnyQuery, syntax.AllQuery:
		return c.quantified(e, out, columns)
	}

	return out, nil
}

// matchEarlier makes a subquery Equal to an earlier one with the same text, so that GROUP BY and ORDER BY can repeat it.
func (c *Checker) matchEarlier(e *Expr) {
	if len(c.scope) == 0 {
		return
	}

	key := writtenQuery{e.Source.Text, &c.scope[0]}
	if first := c.written[key]; first != nil {
		e.Index, e.Args = first.Index, slices.Clone(first.Args)
		return
	}

	if c.written == nil {
		c.written = map[writtenQuery]*Expr{}
	}
	c.written[key] = &Expr{Index: e.Index, Args: slices.Clone(e.Args)}
}

// quantified adds the comparison to a subquery. ALL becomes "no row fails the comparison".
func (c *Checker) quantified(e *syntax.Subquery, out *Expr, columns []types.Type) (*Expr, error) {
	isAll := e.Kind == syntax.AllQuery
	op, isNegated := e.Op, isAll
	if isAll && op == syntax.NotEqual && (c.Standard || len(columns) > 1) {
		op, isNegated = syntax.Equal, false // a join can look up an equality
	}
	if len(columns) > 1 && op != syntax.Equal {
		return nil, e.Pos.Failf(sqlstate.FeatureNotSupported,
			"comparing a row with %s %s is not supported; use IN, NOT IN or EXISTS", e.Op, e.Kind)
	}

	var test syntax.Expr
	for i, operand := range e.Operands {
		result := &Expr{Op: OpResult, Index: i, Type: columns[i]}
		result.Source = syntax.Node{Pos: e.Query.Pos, Text: "the column of the subquery"}

		var comparison syntax.Expr = &syntax.Operation{Node: e.Node, Op: op, Args: []syntax.Expr{operand, checked{result}}}
		if test != nil {
			comparison = &syntax.Operation{Node: e.Node, Op: syntax.And, Args: []syntax.Expr{test, comparison}}
		}
		test = comparison
	}

	comparison, err := c.check(test)
	if err != nil {
		return nil, err
	}
	if isNegated {
		comparison = Not(comparison)
	}

	out.Name = string(syntax.AnyQuery)
	out.Args = slices.Insert(out.Args, 0, comparison)
	if isAll {
		return Not(out), nil
	}

	return out, nil
}
