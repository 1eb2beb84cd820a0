package plan

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// inner plans a query inside another one.
func (p *Planner) inner(s *syntax.Select) (relation, error) {
	if s.Emit != "" {
		return relation{}, s.Pos.Errorf("an inner query has EMIT, and the statement does not keep running; " +
			"add EMIT CHANGES at its end")
	}

	sources, windows := p.sources, p.Windows
	p.sources = nil
	p.depth++
	defer func() {
		p.sources, p.Windows = sources, windows
		p.depth--
	}()

	r, list, err := p.rows(s)
	if err == nil {
		r, err = p.finish(r.compute(list.exprs()), s, list)
	}
	if err != nil {
		return r, err
	}

	visible := make([]*check.Expr, list.visible)
	for i, it := range list.items[:list.visible] {
		p.Meter.Hold(descriptionCopies * (len(it.name) + it.Type.Size()))
		visible[i] = it.Expr.At(i)
	}
	if r.Width > list.visible {
		r = r.compute(visible)
	}

	r = derived(r.Step, list.fields())
	for i, it := range list.items[:list.visible] {
		r.scope[i].IsRowTime = it.IsRowTime()
	}

	return r, nil
}

// subqueries implements check.Queries.
type subqueries struct {
	*Planner
	planned []plannedSubquery
}

type plannedSubquery struct {
	relation
	// relations is what it has added to Planner.relations.
	relations  int
	isAttached bool
}

// Subquery implements check.Queries.
func (q *subqueries) Subquery(s *syntax.Select) (id int, columns []types.Type, err error) {
	if q.mode != Pull {
		return 0, nil, onlyInPull(s.Pos, "a subquery in an expression")
	}

	before := q.relations
	if err := q.countRelations(s.Pos, 1); err != nil {
		return 0, nil, err
	}

	q.barriers++
	r, err := q.inner(s)
	q.barriers--
	if err != nil {
		return 0, nil, err
	}

	for _, column := range r.scope {
		columns = append(columns, column.Type)
	}

	q.planned = append(q.planned, plannedSubquery{relation: r, relations: q.relations - before})
	return len(q.planned) - 1, columns, nil
}

// apply adds a step whose expressions may have subqueries. Their results come between the columns of r and any that
// the operator appends.
func (p *Planner) apply(r relation, op Operator) (relation, error) {
	a := &attacher{Planner: p, relation: r}
	(&Step{Op: op}).ReplaceExprs(a.attach)

	return a.then(op), a.err
}

// attacher joins a relation with subqueries. Each adds a column.
type attacher struct {
	*Planner
	relation
	err error
}

// attach returns an expression in which a new column stands for each subquery.
func (a *attacher) attach(e *check.Expr) *check.Expr {
	if e.Find(check.OpSubquery) == nil {
		return e
	}

	return a.guarded(e, nil)
}

// guarded is attach for an expression that only counts where a guard, which may be nil, is true. A subquery in a branch
// that is not taken must not fail for having several rows.
func (a *attacher) guarded(e, guard *check.Expr) *check.Expr {
	return e.Rewrite(func(e *check.Expr) *check.Expr {
		switch {
		case e.Op == check.OpSubquery:
			return a.subquery(e, guard)
		case e.Op == check.OpCase, e.Op == check.OpSwitch:
			return a.branches(e, guard)
		case e.Op == check.OpCall && (e.Name == "COALESCE" || e.Name == "IFNULL"):
			return a.fallbacks(e, guard)
		}
		return nil
	})
}

// branches attaches the subqueries of a CASE.
func (a *attacher) branches(e, guard *check.Expr) *check.Expr {
	out := *e
	out.Args = slices.Clone(e.Args)

	first, last := 0, len(e.Args)-1
	if e.Op == check.OpSwitch {
		out.Args[0] = a.guarded(e.Args[0], guard)
		first = 1
	}

	for i := first; i < last; i += 2 {
		out.Args[i] = a.guarded(e.Args[i], guard)

		isTaken := out.Args[i]
		if e.Op == check.OpSwitch {
			isSame := check.Not(check.Predicate(syntax.IsDistinct, out.Args[0], out.Args[i]))
			isTaken = check.And(check.Not(check.Predicate(syntax.IsNull, out.Args[0])), isSame)
		}

		out.Args[i+1] = a.guarded(e.Args[i+1], narrow(guard, isTaken))
		guard = narrow(guard, check.If(isTaken, check.Bool(false), check.Bool(true)))
	}
	out.Args[last] = a.guarded(e.Args[last], guard)

	return &out
}

// fallbacks attaches the subqueries of a function that returns its first argument that is not NULL.
func (a *attacher) fallbacks(e, guard *check.Expr) *check.Expr {
	out := *e
	out.Args = slices.Clone(e.Args)

	for i, arg := range e.Args {
		out.Args[i] = a.guarded(arg, guard)
		guard = narrow(guard, check.Predicate(syntax.IsNull, out.Args[i]))
	}

	return &out
}

// narrow adds a condition to a guard, unless it could give another result there or makes the guard large.
func narrow(guard, condition *check.Expr) *check.Expr {
	const maxBytes = 100 << 10

	narrowed := check.If(guard, condition, check.Bool(false))
	if condition.IsVolatile() || condition.Find(check.OpVariable) != nil || narrowed.TreeSize() > maxBytes {
		return guard
	}

	return narrowed
}

func (a *attacher) subquery(e, guard *check.Expr) *check.Expr {
	a.Meter.Check()

	// Checking repeats the operands of some expressions, and that multiplies in nested subqueries.
	planned := &a.subqueries.planned[e.Index]
	if planned.isAttached {
		a.err = cmp.Or(a.err, a.countRelations(e.Source.Pos, planned.relations))
	}
	planned.isAttached = true

	right := planned.relation
	switch kind := syntax.SubqueryKind(e.Name); kind {
	case syntax.ScalarQuery:
		if guard != nil {
			a.Meter.Hold(guard.TreeSize())
		}
		a.Step = joinStep(SingleJoin, a.Step, right.Step, guard, e.Args)
	case syntax.ArrayQuery:
		a.Step = joinStep(SingleJoin, a.Step, a.collect(right, e), nil, e.Args)
	case syntax.ExistsQuery:
		a.mark(right.Step, nil, e.Args)
	default:
		a.mark(right.Step, a.guarded(e.Args[0], guard), e.Args[1:])
	}

	return e.At(a.Width - 1)
}

// mark adds a MarkJoin. Its test may be nil.
func (a *attacher) mark(right *Step, test *check.Expr, bindings []*check.Expr) {
	width := a.Width
	if test != nil {
		test = test.Rewrite(func(e *check.Expr) *check.Expr {
			if e.Op == check.OpResult {
				return e.At(width + e.Index)
			}
			return nil
		})
	}

	a.Step = joinStep(MarkJoin, a.Step, right, nil, bindings)
	a.Width = width + 1

	switch join := a.Op.(type) {
	case *Join:
		join.Test = test
	case *DependentJoin:
		join.Test = test
	}
}

// collect returns a step with one row, which has the values of a relation as an array.
func (a *attacher) collect(r relation, e *check.Expr) *Step {
	call, err := a.Call("ARRAY_AGG", e.Source, r.scope.Expr(0))
	if err != nil {
		a.err = cmp.Or(a.err, err)
		return r.Step
	}

	r = r.then(&Aggregate{Calls: []AggregateCall{{Expr: call}}})
	r.Width = 1 + windowBounds

	array := call.At(0)
	empty := check.Literal([]any{}, call.Type)
	return r.compute([]*check.Expr{check.If(check.Predicate(syntax.IsNull, array), empty, array)}).Step
}
