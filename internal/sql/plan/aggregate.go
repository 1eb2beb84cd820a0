package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// windowBounds is the number of columns that an Aggregate has for the bounds of a window.
const windowBounds = 2

// explode adds the step that computes the table functions of a selection, if it has any.
func (p *Planner) explode(r relation, l *selection) (_ relation, err error) {
	call := l.find(check.OpExplode)
	switch {
	case call == nil:
		return r, nil
	case p.mode != Pull && (l.find(check.OpAggregate) != nil || l.having != nil):
		return r, call.Errorf("%s cannot be in a query with aggregates; create a stream with it, and aggregate that", call.Name)
	case r.Table && p.mode != Pull:
		return r, call.Errorf("%s would give a table several rows for a key; declare the topic as a stream", call.Name)
	}
	explode := &Explode{}
	r = r.then(explode)
	l.rewrite(func(e *check.Expr) *check.Expr {
		if e.Op != check.OpExplode {
			return nil
		}
		err = cmp.Or(err, checkNesting(e))
		explode.Exprs, r.Width = append(explode.Exprs, e), r.Width+1
		return e.At(r.Width - 1)
	})
	return r, err
}

func checkNesting(call *check.Expr) error {
	for _, arg := range call.Args {
		if inner := arg.Find(check.OpExplode); inner != nil {
			return inner.Failf(sqlstate.FeatureNotSupported,
				"table functions cannot be nested; compute the inner one in a query of its own")
		}
	}

	return nil
}

// aggregate adds the step for GROUP BY and the aggregate functions of a selection, if it has any.
func (p *Planner) aggregate(r relation, s *syntax.Select, l *selection) (_ relation, err error) {
	call := l.find(check.OpAggregate)
	isGrouped := s.GroupBy != nil || s.GroupingSets != nil || p.Standard && p.mode == Pull && l.having != nil
	switch grouping := l.find(check.OpGrouping); {
	case grouping != nil && !isGrouped:
		return r, grouping.Failf(sqlstate.GroupingError, "GROUPING needs GROUP BY; add one")
	case s.Window != nil && s.GroupingSets != nil:
		return r, s.Window.Pos.Failf(sqlstate.FeatureNotSupported,
			"WINDOW with ROLLUP, CUBE or GROUPING SETS is not supported; group by DATE_BIN instead")
	case call == nil && !isGrouped && (l.having != nil || s.Window != nil && l.bounds == nil):
		return r, s.Pos.Errorf("HAVING and WINDOW need GROUP BY; add one, or use WHERE")
	case call == nil && !isGrouped:
		return r, nil
	case call == nil && p.mode != Pull:
		return r, s.Pos.Errorf("GROUP BY needs an aggregate function in SELECT or HAVING; to change the key, use PARTITION BY")
	case s.GroupBy == nil && p.mode == Persistent:
		return r, call.Errorf("a table needs a key, so %s needs GROUP BY; for one total, select a constant and group by it", call)
	case s.Window != nil && r.Table && p.mode != Pull:
		return r, s.Window.Pos.Errorf("a table cannot be divided into windows; declare the topic as a stream")
	case p.mode != Pull && Is[*Explode](r.Step):
		return r, s.Pos.Errorf("a table function cannot be in a query with GROUP BY; create a stream with it, and group that")
	}
	op := &Aggregate{Final: s.Emit == syntax.EmitFinal}
	if op.GroupBy, op.Sets, err = p.groupKeys(r, s, l); err != nil {
		return r, err
	}
	if r, err = p.explodeKeys(r, op.GroupBy, s, l); err != nil {
		return r, err
	}

	step := &Step{Op: op, Inputs: []*Step{r.Step}, Table: true, Name: p.name("aggregate")}
	op.Repartition = p.mode != Pull && (!r.hasKey(op.GroupBy) || r.window != nil || r.Table || !r.placement.isRegular())
	if err := p.collectAggregates(step, l, r.Width); err != nil {
		return r, err
	}
	p.makeExact(step)

	i := slices.IndexFunc(op.Functions(), func(e *check.Expr) bool { return e.Distinct })
	if i >= 0 && s.Window != nil && s.Window.Kind == syntax.Session {
		return r, op.Calls[i].Expr.Errorf("DISTINCT does not work in sessions; use COUNT_DISTINCT or COLLECT_SET")
	}

	out := relation{Step: step, bounds: len(op.GroupBy) + len(op.Calls)}
	step.Width = out.bounds + windowBounds
	if op.Sets != nil {
		step.Width++
	}
	for i, e := range op.GroupBy {
		out.keys = append(out.keys, keyOf(e.At(i)))
	}
	if s.Window != nil {
		err = p.setWindow(&out, *s.Window)
	}
	if err != nil || p.mode != Pull {
		op.Having = l.having
		return out, err
	}

	input := &attacher{Planner: p, relation: r}
	step.ReplaceExprs(input.attach)
	step.Inputs[0] = input.Step
	if input.err != nil || l.having == nil {
		return out, input.err
	}

	having := &Filter{Condition: l.having}
	l.having = nil
	return p.apply(out, having)
}

func usesBeyond(e *check.Expr, width int) bool {
	_, beyond := sideOf(e, width)
	return beyond
}

// collectAggregates moves the aggregate functions of a selection to a step, and rewrites the selection for the step's rows.
func (p *Planner) collectAggregates(step *Step, l *selection, width int) (err error) {
	op := step.Op.(*Aggregate)
	var computed check.List
	for _, key := range op.GroupBy {
		computed.Add(key)
	}

	l.rewrite(func(e *check.Expr) *check.Expr {
		p.Meter.Check()
		if e.Op == check.OpAggregate && computed.Index(e) < 0 {
			computed.Add(e)
			op.Calls = append(op.Calls, aggregateCall(e))
			err = cmp.Or(err, p.checkAggregate(e, step.Inputs[0], width))
		}
		return nil
	})

	l.rewrite(func(e *check.Expr) *check.Expr {
		p.Meter.Check()
		if i := computed.Index(e); i >= 0 {
			return e.At(i)
		}
		switch {
		case e.Op == check.OpBound && len(e.Args) > 0 && e.Args[0].Op == check.OpConstant:
			return e // even if it is a key too
		case e.Op == check.OpGrouping:
			bits, groupingErr := grouping(e, op)
			p.Meter.Hold(bits.TreeSize())
			err = cmp.Or(err, groupingErr)
			return bits
		case e.Op != check.OpColumn:
			return nil
		case e.Index < width:
			err = cmp.Or(err, e.Failf(sqlstate.GroupingError,
				"%s has several values in a group; add it to GROUP BY, or use an aggregate such as LATEST_BY_OFFSET",
				e))
		}
		return e.At(len(op.GroupBy) + len(op.Calls) + e.Index - width)
	})
	return err
}

func (p *Planner) checkAggregate(e *check.Expr, input *Step, width int) error {
	for _, arg := range e.Args {
		if inner := arg.Find(check.OpAggregate); inner != nil {
			return inner.Failf(sqlstate.GroupingError,
				"aggregate functions cannot be nested; create a table with the inner one")
		}
	}
	for _, op := range []syntax.Operator{check.OpWindow, check.OpGrouping, check.OpExplode} {
		if inner := e.Find(op); inner != nil {
			return inner.Failf(sqlstate.GroupingError,
				"an aggregate function cannot use %s; compute it in a subquery", inner)
		}
	}
	switch {
	case usesBeyond(e, width):
		return e.Errorf("the bounds of a window are the same for all its rows; select them without %s", e.Name)
	case e.Distinct && p.mode != Pull:
		return e.Failf(sqlstate.FeatureNotSupported,
			"DISTINCT only works in a pull query; use COUNT_DISTINCT or COLLECT_SET")
	case !input.Table || p.mode == Pull:
		return nil
	}
	if aggregatorOf(e, p.Functions).Remove == nil {
		return e.Failf(sqlstate.FeatureNotSupported,
			"%s cannot take back a row, so it cannot follow the changes of a table; use it on a stream, or in a pull query",
			e.Name)
	}
	return nil
}

// setWindow gives an aggregation its window, with ksqlDB's defaults written out.
func (p *Planner) setWindow(r *relation, w syntax.Window) error {
	op := r.Op.(*Aggregate)
	op.Window = &w
	if w.Kind == syntax.Counting {
		r.Table = false // each window has one result
		return nil
	}
	if w.Grace == nil {
		w.Grace = new(max(24*time.Hour-w.Size, 0))
		if op.Final {
			w.Grace = new(time.Duration)
		} else if w.Retention > 0 {
			*w.Grace = min(*w.Grace, max(w.Retention-w.Size, 0))
		}

		p.hasDefaultGrace = true
		if *w.Grace == 0 {
			if err := p.requireGrace(w.Pos, closesAtOnce); err != nil {
				return err
			}
		}
	}
	if w.Retention > 0 && w.Retention < w.Size+*w.Grace {
		return w.Pos.Errorf("RETENTION must be at least the size of a window plus its grace period, which is %v", w.Size+*w.Grace)
	}
	if r.window = (&KeyWindow{Kind: w.Kind}); w.Kind != syntax.Session {
		r.window.Size = w.Size
	}
	if w.Zone == "" {
		return nil
	}

	r.window.Zone = w.Zone
	r.window.Advance = w.Advance
	r.window.Offset = w.Offset
	if _, err := timeformat.Zone(w.Zone); err != nil {
		return w.Pos.Errorf("TIME ZONE '%s': %v", syntax.Shorten(w.Zone), err)
	}
	return nil
}
