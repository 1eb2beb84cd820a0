package plan

import (
	"encoding/json"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/types"
)

var (
	errOtherState = errors.New("it may change conditions and columns, but not sources, keys, joins, windows, aggregates, " +
		"or whether it filters a table")
	errOtherFilter = errors.New("it changes the condition on a table that it joins or aggregates, so rows would be " +
		"taken back by another condition than the one that added them")
	errNoVersions   = errors.New("its join has a grace period, but that state lacks the earlier rows of the table")
	errOtherInner   = errors.New("it changes the rows that it ranks, or a query of UNION ALL")
	errMixedTable   = errors.New("it would apply to new records only, so the table would mix the results of two queries")
	errOtherColumns = errors.New("its source has other columns or formats than the rows in that state")
)

// Replace prepares a plan to continue with the offsets and the state of another. They may differ in filters and projections, and
// in columns that were added to a source whose rows no join stores. The warning is "" unless the earlier results stay as they
// are.
func (p *Plan) Replace(old *Plan) (warning string, err error) {
	p.inheritExactness(old)
	if err := p.inheritJoins(old); err != nil {
		return "", err
	}
	if old.KeepsVersions() {
		p.keepVersions()
	}

	if !slices.Equal(stateOf(p.Root), stateOf(old.Root)) {
		return "", errOtherState
	}
	if rankedRows(p.Root) != rankedRows(old.Root) {
		return "", errOtherInner
	}
	if !sameRows(p, old) {
		return "", errOtherColumns
	}

	// The last filter only decides which rows the result has. Any other feeds a step that has kept what passed it.
	last, oldLast := lastFilter(p.Root), lastFilter(old.Root)
	if !slices.EqualFunc(innerFilters(p.Root, last), innerFilters(old.Root, oldLast), (*check.Expr).Equal) {
		return "", errOtherFilter
	}
	if last != nil {
		last.inheritConditions(oldLast)
		p.Version = Version
	}

	switch {
	case !p.Root.Table || slices.Equal(computationOf(p.Root), computationOf(old.Root)):
		return "", nil
	case p.Settings.IsStandard():
		return "", errMixedTable
	}

	return "the replacement applies to new records only, so the table keeps results of the old query; " +
		"to compute all rows again, drop it with DELETE TOPIC and create it again", nil
}

// inheritJoins gives each join the stores that it has in the old plan, whose planner may not have known AsOf.
func (p *Plan) inheritJoins(old *Plan) (err error) {
	asOf := map[string]bool{}
	old.Root.Walk(func(s *Step) {
		if join, ok := s.Op.(*KeyJoin); ok {
			asOf[s.Name] = join.AsOf
		}
	})

	p.Root.Walk(func(s *Step) {
		if join, ok := s.Op.(*KeyJoin); ok {
			join.AsOf = asOf[s.Name]
			if join.Grace > 0 && !join.AsOf {
				err = errNoVersions
			}
		}
	})
	p.Version = Version
	return err
}

func stateOf(root *Step) (state []string) {
	hasJoin := false
	root.Walk(func(s *Step) { hasJoin = hasJoin || Is[*KeyJoin](s) })
	root.Walk(func(s *Step) {
		part := *s
		part.Inputs = nil
		switch op := s.Op.(type) {
		case *Filter:
			if in := s.Inputs[0]; !s.Table || !Is[*Read](in) && !Is[*Rekey](in) && !Is[*Top](in) {
				return
			}
			part.Op, part.Width = &Filter{}, 0 // it stores the table, to know what it has to delete
		case *Project, *Explode:
			return
		case *Read:
			read := *op
			read.Source, read.Star = &Source{Topic: op.Source.Topic, Columns: op.Source.Columns}, false
			read.IdleAfter = 0
			part.Op = &read
			if !hasJoin {
				part = Step{Op: &Read{}, Table: s.Table, Name: op.Source.Topic}
			}
		case *Rekey:
			part.Width = 0
		case *KeyJoin:
			join := *op
			join.Grace = 0
			part.Op = &join
		case *Aggregate:
			aggregate := *op
			aggregate.Having, aggregate.Replaced = nil, nil
			part.Op = &aggregate
		}
		state = append(state, jsonOf(&part))
	})
	return state
}

// rankedRows describes the steps up to each Top or Union, whose columns later state refers to by their positions.
func rankedRows(root *Step) (description string) {
	root.Walk(func(s *Step) {
		if Is[*Top](s) || Is[*Union](s) {
			description += jsonOf(s)
		}
	})
	return description
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v) // a step has nothing that JSON cannot hold
	return string(text)
}

// sameRows reports whether the columns that state refers to by their positions mean the same in two plans of one shape. A topic
// may have several declarations, and a sample may find its columns in another order.
func sameRows(p, old *Plan) bool {
	stored := map[int]bool{}
	hasState := false
	old.Root.Walk(func(s *Step) {
		hasState = hasState || Is[*KeyJoin](s) || Is[*Aggregate](s) || Is[*Filter](s) && s.Table
		if a, ok := s.Op.(*Aggregate); ok {
			stored = columnsOf(slices.Concat(a.GroupBy, a.Functions())...)
		}
	})
	if !hasState {
		return true
	}

	return slices.EqualFunc(p.Sources(), old.Sources(), func(now, before *Source) bool {
		for i, c := range before.Columns {
			if !stored[FirstColumn+i] && !before.isTable() {
				continue
			}
			if i >= len(now.Columns) || now.Columns[i].String() != c.String() {
				return false
			}
		}
		return !before.isTable() || now.Key.SameBytes(before.Key)
	})
}

// lastFilter returns the step whose Condition decides which rows of a table reach its Project, or nil.
func lastFilter(root *Step) *Step {
	if s := root.Inputs[0]; s.Table && (Is[*Filter](s) || Is[*Aggregate](s)) {
		return s
	}
	return nil
}

// innerFilters returns the conditions on tables, except the last filter's.
func innerFilters(root, last *Step) (conditions []*check.Expr) {
	root.Walk(func(s *Step) {
		if filter, ok := s.Op.(*Filter); ok && s.Table && s != last {
			conditions = append(conditions, filter.Condition)
		}
	})
	return conditions
}

// conditionsOf returns the condition of a Filter or an Aggregate, and the ones that it has replaced. s may be nil.
func conditionsOf(s *Step) (condition *check.Expr, replaced *[]*check.Expr) {
	if s == nil {
		return nil, nil
	}

	switch op := s.Op.(type) {
	case *Filter:
		return op.Condition, &op.Replaced
	case *Aggregate:
		return op.Having, &op.Replaced
	}
	return nil, nil
}

// inheritConditions notes the conditions of the step that s replaces. That is nil if every row has passed.
func (s *Step) inheritConditions(old *Step) {
	condition, replaced := conditionsOf(s)
	if condition == nil {
		return
	}

	earlier := []*check.Expr{{Op: check.OpConstant, Type: types.Of(types.KindBoolean), Value: check.Constant{V: true}}}
	if oldCondition, oldReplaced := conditionsOf(old); oldCondition != nil {
		earlier = append(slices.Clone(*oldReplaced), oldCondition)
	}
	for _, e := range earlier {
		if !e.Equal(condition) {
			*replaced = append(*replaced, e)
		}
	}

	// Columns of the record itself, such as ROWTIME, are only read if a condition uses them.
	input := s.Inputs[0]
	if Is[*Rekey](input) {
		input = input.Inputs[0]
	}
	if read, ok := input.Op.(*Read); ok && Is[*Filter](s) {
		for i := range columnsOf(*replaced...) {
			if !slices.Contains(read.Used, i) {
				read.Used = append(read.Used, i)
			}
		}
	}
}

// computationOf returns what may differ between two plans with the same state.
func computationOf(root *Step) (parts []string) {
	root.Walk(func(s *Step) {
		stored, _ := storeOperator(s.Op)
		parts = append(parts, jsonOf(stored.Condition), jsonOf(stored.Exprs))
		if read, ok := s.Op.(*Read); ok {
			parts = append(parts, read.Source.TimeColumn, read.Source.TimePattern)
		}
	})
	return parts
}
