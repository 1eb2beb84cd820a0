package plan

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// descriptionCopies is how often the names and types of a result are in memory while a client is told about them.
const descriptionCopies = 4

// maxCount stands for any larger number of rows, so that sums of such numbers fit.
const maxCount = 1 << 60

// project adds the step that computes the columns, and describes them in the plan.
func (p *Planner) project(r relation, l *selection, plan *Plan) (relation, error) {
	positions := make([]int, l.visible) // as Output.Key
	for i, k := range r.keys {
		p.Meter.Check()
		selected := k.selectedBy(l.items[:l.visible])
		for _, index := range selected {
			positions[index] = i + 1
		}
		if p.mode != Persistent {
			continue
		}
		if len(selected) == 0 {
			reason := cmp.Or(k.advice, "so that the result has a name for it")
			return r, (syntax.Pos{}).Errorf("the query must select its key %s, %s", k.selectable[0], reason)
		}
		if len(selected) > 1 {
			return r, l.items[selected[1]].Errorf("the key %s is selected twice; to copy it into the value, use AS_VALUE", k.selectable[0])
		}
		plan.keys = append(plan.keys, types.Field{Name: l.items[selected[0]].name, Type: k.selectable[0].Type})
	}
	step := &Project{}
	for i, it := range l.items {
		p.Meter.Hold(descriptionCopies * (len(it.name) + it.Type.Size()))
		p.Meter.Check()

		if i < l.visible {
			if err := p.checkOutput(it, positions[i], l.items[:i]); err != nil {
				return r, err
			}
			if bound := it.Index - r.bounds; r.window != nil && p.mode != Persistent && it.Op == check.OpColumn && (bound == 0 || bound == 1) {
				positions[i] = WindowStartKey - bound
			}
			if positions[i] > 0 && p.mode == Persistent {
				continue
			}
			plan.Columns = append(plan.Columns, Output{types.Field{Name: it.name, Type: it.Type}, positions[i]})
			if it.Type.Kind == types.KindNull {
				plan.Columns[len(plan.Columns)-1].Type = types.Of(types.KindString)
			}
		}
		step.Exprs = append(step.Exprs, it.Expr)
	}
	if len(plan.Columns) == 0 {
		return r, (syntax.Pos{}).Errorf("the query selects only its key, and a record needs a value; select another column, or AS_VALUE(key)")
	}
	r = r.then(step)
	r.Width = len(step.Exprs)
	return r, nil
}

// selectedBy returns the items that select the key.
func (k key) selectedBy(items []item) (selected []int) {
	for _, e := range k.selectable {
		for i, it := range items {
			if it.Equal(e) {
				selected = append(selected, i)
			}
		}
		if selected != nil {
			break
		}
	}
	return selected
}

func (p *Planner) checkOutput(it item, keyPosition int, before []item) error {
	if err := it.Type.CheckStorable(); err != nil && p.mode == Persistent && !p.Standard {
		return it.Errorf("%s cannot be a column of a topic: %v", it.Expr, err)
	}

	switch {
	case p.mode == Persistent && IsPseudocolumn(it.name) && keyPosition == 0:
		return it.Errorf("every source has a column %s already; give this one another name with AS", it.name)
	case it.Type.Has(types.KindNull) && (p.mode == Persistent || it.Type.Kind != types.KindNull):
		return it.Errorf("NULL has no type, so %s cannot be a column; write CAST(NULL AS type)", it.Expr)
	case p.Standard && p.mode == Pull:
	case slices.ContainsFunc(before, func(other item) bool { return other.name == it.name }):
		return it.Failf(sqlstate.DuplicateColumn,
			"two columns have the name %s; give one another with AS", syntax.Spell(it.name))
	}
	return nil
}

// finish adds the steps that work on the columns of the result.
func (p *Planner) finish(r relation, s *syntax.Select, l *selection) (_ relation, err error) {
	if s.Distinct {
		r = r.then(&Distinct{})
	}
	limit := &Limit{}
	if limit.Count, err = p.count(s.Limit, "LIMIT", -1); err == nil {
		limit.Offset, err = p.count(s.Offset, "OFFSET", 0)
	}
	if l.order != nil {
		// Sort gets the limit too, so that it keeps no more rows than it needs.
		sort := &Sort{Order: l.order}
		if limit.Count >= 0 && l.distinctOn == nil {
			sort.Top = limit.Count + limit.Offset
		}
		r = r.then(sort)
	}
	if l.distinctOn != nil {
		r = r.then(&Distinct{On: l.distinctOn})
	}
	if limit.Count >= 0 || limit.Offset > 0 {
		r = r.then(limit)
	}
	return r, err
}

func (p *Planner) count(e syntax.Expr, clause string, otherwise int64) (int64, error) {
	if e == nil {
		return otherwise, nil
	}
	checked, err := p.Scalar(e, nil, clause)
	if err == nil {
		checked, err = p.Assign(checked, types.Field{Name: clause, Type: types.Of(types.KindBigInt)})
	}
	if err != nil {
		return 0, err
	}
	if checked.Find(check.OpSubquery) != nil || checked.Find(check.OpOuter) != nil {
		return 0, checked.Failf(sqlstate.FeatureNotSupported,
			"%s with a subquery or a column is not supported; filter by ROW_NUMBER() instead", clause)
	}

	compiler := &eval.Compiler{Functions: p.Functions, Meter: p.Meter, OnError: func(failure error) { err = failure }}
	value := compiler.Compile(checked)(nil)
	if value == nil {
		return otherwise, err
	}

	n, ok := types.Int(value)
	if !ok || n < 0 {
		return 0, checked.Errorf("%s needs a whole number that is not negative", clause)
	}
	return min(n, maxCount), nil
}
