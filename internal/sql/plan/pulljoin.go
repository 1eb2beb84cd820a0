package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// joined plans the joins of a pull query in the order in which they are written. Package optimize finds their keys.
func (p *Planner) joined(first *syntax.Relation, joins []syntax.Join) (r relation, err error) {
	r, err = p.relation(first)
	for i := 0; err == nil && i < len(joins); i++ {
		r, err = p.pullJoin(r, &joins[i])
	}

	return r, err
}

func (p *Planner) pullJoin(left relation, j *syntax.Join) (relation, error) {
	var visible check.Scope
	if j.Relation.Lateral {
		visible = left.scope
	}

	before := len(p.sources)
	var right relation
	bindings, err := p.Enclose(visible, func() (err error) {
		right, err = p.relation(&j.Relation)
		return err
	})
	if err != nil {
		return left, err
	}
	if bindings != nil && (j.Kind == syntax.RightJoin || j.Kind == syntax.FullJoin) {
		return left, j.Pos.Errorf("a relation that uses the columns before it has no rows without them; use JOIN or LEFT JOIN")
	}

	for i := range p.sources[before:] {
		p.sources[before+i].offset += left.Width
	}

	out := relation{scope: slices.Concat(left.scope, right.scope), star: slices.Clone(left.star)}
	for _, index := range right.star {
		out.star = append(out.star, left.Width+index)
	}

	shared, err := sharedColumns(left, right, j)
	if err != nil {
		return out, err
	}

	on, err := p.joinCondition(out.scope, left.Width, shared, j)
	if err != nil {
		return out, err
	}

	if on != nil && on.Find(check.OpSubquery) != nil {
		out, err = p.joinWithSubqueries(out, left, right, j, on, bindings)
	} else {
		out.Step = joinStep(JoinKind(j.Kind), left.Step, right.Step, on, bindings)
	}
	if err != nil || shared == nil {
		return out, err
	}

	return p.merge(out, shared, j.Kind)
}

// joinStep returns a Join, or a DependentJoin if there are bindings.
func joinStep(kind JoinKind, left, right *Step, condition *check.Expr, bindings []*check.Expr) *Step {
	step := &Step{Op: &Join{Kind: kind, Condition: condition}, Inputs: []*Step{left, right}, Width: left.Width + right.Width}
	if len(bindings) == 0 {
		return step
	}

	join := &DependentJoin{Kind: kind, Condition: condition}
	for _, b := range bindings {
		join.Bindings = append(join.Bindings, Binding{Slot: b.Index, Expr: b.Args[0]})
	}
	step.Op = join

	return step
}

// sharedColumn is a column that USING names, as its index in the joined row for each side.
type sharedColumn struct{ left, right int }

// sharedColumns returns the columns of USING or NATURAL.
func sharedColumns(left, right relation, j *syntax.Join) (shared []sharedColumn, err error) {
	names := j.Using
	for i := 0; j.Natural && i < len(left.star); i++ {
		own := left.scope[left.star[i]].Name
		name := syntax.Name{Pos: j.Pos, Value: own, Spelling: own}
		if name.Find(len(right.star), func(i int) string { return right.scope[right.star[i]].Name }) != nil {
			names = append(names, name)
		}
	}

	for _, name := range names {
		column := &syntax.Column{Node: syntax.Node{Pos: name.Pos, Text: name.Spelling}, Name: name}

		var c sharedColumn
		if c.left, err = left.scope.Resolve(column); err != nil {
			return nil, err
		}
		if c.right, err = right.scope.Resolve(column); err != nil {
			return nil, err
		}

		c.right += left.Width
		if slices.Contains(shared, c) {
			return nil, name.Pos.Failf(sqlstate.DuplicateColumn,
				"USING has %s twice; remove one", syntax.Shorten(name.Spelling))
		}
		shared = append(shared, c)
	}

	return shared, nil
}

// joinCondition returns what ON, USING and WITHIN require together, or nil.
func (p *Planner) joinCondition(scope check.Scope, width int, shared []sharedColumn, j *syntax.Join) (*check.Expr, error) {
	var conditions []*check.Expr
	if j.On != nil {
		on, err := p.condition(j.On, scope, "ON")
		if err != nil {
			return nil, err
		}
		conditions = append(conditions, on)
	}

	for _, c := range shared {
		equal, err := p.Apply(syntax.Equal, syntax.Node{Pos: j.Pos, Text: "USING"}, scope.Expr(c.left), scope.Expr(c.right))
		if err != nil {
			return nil, err
		}
		conditions = append(conditions, equal)
	}

	p.warnAboutViewJoin(j)
	if j.Within != nil {
		if !scope[RowTime].IsStored || !scope[width+RowTime].IsStored {
			return nil, j.Pos.Errorf("WITHIN compares the times of records, which an inner query lacks; " +
				"select ROWTIME there, and compare it in ON")
		}
		conditions = append(conditions, within(j.Within, width))
	}

	return check.And(conditions...), nil
}

// within returns the condition that WITHIN stands for.
func within(w *syntax.Within, width int) *check.Expr {
	long := types.Of(types.KindBigInt)
	millis := func(d time.Duration) *check.Expr { return check.Literal(d.Milliseconds(), long) }

	times := []*check.Expr{check.ColumnAt(width+RowTime, long), check.ColumnAt(RowTime, long)}
	distance := &check.Expr{Op: syntax.Subtract, Type: long, Args: times}

	return check.Predicate(syntax.Between, distance, millis(-w.Before), millis(w.After))
}

// joinWithSubqueries plans a join whose condition has subqueries. An inner join filters its result. An outer join
// computes each subquery on the side whose columns it uses.
func (p *Planner) joinWithSubqueries(
	out, left, right relation, j *syntax.Join, on *check.Expr, bindings []*check.Expr,
) (_ relation, err error) {
	if j.Kind == syntax.InnerJoin {
		out.Step = joinStep(InnerJoin, left.Step, right.Step, nil, bindings)
		out, err = p.apply(out, &Filter{Condition: on})
		return out.trimmed(), err
	}

	width := left.Width
	leftSide := &attacher{Planner: p, relation: left}
	on = on.Rewrite(func(e *check.Expr) *check.Expr {
		if e.Op == check.OpSubquery && !usesBeyond(e, width) {
			return leftSide.attach(e)
		}
		if e.Op == check.OpColumn && e.Index >= width {
			return e.At(-1 - (e.Index - width)) // until the width of the left side is known
		}
		return nil
	})

	rightSide := &attacher{Planner: p, relation: right}
	toRight := func(e *check.Expr) *check.Expr {
		if e.Op != check.OpColumn {
			return nil
		}
		if e.Index >= 0 {
			err = e.Failf(sqlstate.FeatureNotSupported,
				"a subquery that uses both sides of an outer join is not supported in ON; "+
					"move the condition into a LATERAL subquery")
		}
		return e.At(-1 - e.Index)
	}
	on = on.Rewrite(func(e *check.Expr) *check.Expr {
		switch {
		case e.Op == check.OpSubquery:
			return Shift(rightSide.attach(e.Rewrite(toRight)), -leftSide.Width)
		case e.Op == check.OpColumn && e.Index < 0:
			return e.At(leftSide.Width - 1 - e.Index)
		}
		return nil
	})

	exprs := left.columns()
	for _, column := range right.columns() {
		exprs = append(exprs, column.At(leftSide.Width+column.Index))
	}

	out.Step = joinStep(JoinKind(j.Kind), leftSide.Step, rightSide.Step, on, bindings)
	return out.compute(exprs), cmp.Or(err, leftSide.err, rightSide.err)
}

// merge adds one column for each pair that USING names. * selects these first, and instead of the pairs.
func (p *Planner) merge(r relation, shared []sharedColumn, kind syntax.JoinKind) (relation, error) {
	exprs := r.columns()
	star := indexes(len(exprs), len(shared))

	for _, c := range shared {
		pair := []*check.Expr{exprs[c.left], exprs[c.right]}
		common, err := p.Unify(pair, "the columns of USING")
		if err != nil {
			return r, err
		}

		switch kind {
		case syntax.RightJoin:
			exprs = append(exprs, pair[1])
		case syntax.FullJoin:
			exprs = append(exprs, check.If(check.Predicate(syntax.IsNull, pair[0]), pair[1], pair[0]))
		default:
			exprs = append(exprs, pair[0])
		}

		r.scope = append(r.scope, check.Column{Field: types.Field{Name: p.label(r.scope[c.left]), Type: common}})
		r.scope[c.left].Merged = true
		r.scope[c.right].Merged = true
	}

	r.star = append(star, slices.DeleteFunc(r.star, func(index int) bool { return r.scope[index].Merged })...)
	return r.compute(exprs), nil
}
