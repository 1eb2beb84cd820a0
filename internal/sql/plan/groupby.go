package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// groupKeys checks GROUP BY, and returns the fields GroupBy and Sets of an Aggregate.
func (p *Planner) groupKeys(r relation, s *syntax.Select, l *selection) (_ []*check.Expr, sets [][]int, err error) {
	if p.mode != Pull {
		exprs, err := p.runningGroupKeys(r, s, l)
		return exprs, nil, err
	}

	var keys check.List
	positions := make([]int, len(s.GroupBy))
	for i, written := range s.GroupBy {
		key, err := p.groupKey(r, written, l)
		if err != nil {
			return nil, nil, err
		}

		if keys.Index(key) < 0 {
			keys.Add(key)
		}
		positions[i] = keys.Index(key)
	}

	if s.GroupingSets == nil && p.Standard {
		p.addDependentColumns(r, &keys, l)
	}

	seen := map[string]bool{}
	for _, written := range s.GroupingSets {
		set := make([]int, len(written))
		for i, index := range written {
			set[i] = positions[index]
		}

		slices.Sort(set)
		set = slices.Compact(set)
		if id := fmt.Sprint(set); !s.DistinctSets || !seen[id] {
			seen[id] = true
			sets = append(sets, set)
		}
	}

	return keys.Exprs, sets, nil
}

// runningGroupKeys checks the keys of a query that keeps running.
func (p *Planner) runningGroupKeys(r relation, s *syntax.Select, l *selection) ([]*check.Expr, error) {
	var keys check.List
	for _, written := range s.GroupBy {
		key, err := p.Scalar(written, r.scope, "GROUP BY")

		// In ksqlDB a number is a constant, which gives one total. It only counts as a position where it would
		// otherwise leave that column outside the groups.
		_, isLiteral := written.(*syntax.Literal)
		if err != nil || isLiteral {
			item, itemErr := p.groupKey(r, written, l)
			if itemErr == nil && item.Find(check.OpExplode) == nil && (err != nil || !p.isGrouped(item, r, s)) {
				key, err = item, nil
			}
		}

		if err == nil {
			err = checkKeyType(key)
		}
		if err != nil {
			return nil, err
		}
		if keys.Index(key) >= 0 {
			return nil, key.Errorf("GROUP BY has %s twice; remove one", key)
		}
		keys.Add(key)
	}

	return keys.Exprs, nil
}

// isGrouped reports whether the expressions of GROUP BY, as they are written, determine another.
func (p *Planner) isGrouped(e *check.Expr, r relation, s *syntax.Select) bool {
	var keys check.List
	for _, written := range s.GroupBy {
		if key, err := p.Scalar(written, r.scope, "GROUP BY"); err == nil {
			keys.Add(key)
		}
	}

	return ungroupedColumns(e, &keys) == nil
}

// ungroupedColumns returns the columns that an expression uses outside of aggregate functions and some keys.
func ungroupedColumns(e *check.Expr, keys *check.List) (columns []*check.Expr) {
	switch {
	case e.Op == check.OpAggregate || keys.Index(e) >= 0:
		return nil
	case e.Op == check.OpColumn:
		return []*check.Expr{e}
	}

	for _, arg := range e.Args {
		columns = append(columns, ungroupedColumns(arg, keys)...)
	}
	return columns
}

// addDependentColumns adds to the keys of a pull query the selected columns of each table whose primary key is among
// them. That changes no group.
func (p *Planner) addDependentColumns(r relation, keys *check.List, l *selection) {
	for _, source := range p.sources {
		if source.read == nil || !source.read.Source.isTable() || source.read.Source.Window != nil {
			continue
		}

		_, primary := source.read.Source.Part(KeyRole)
		isMissing := func(index int) bool { return keys.Index(r.scope.Expr(source.offset+index)) < 0 }
		if len(primary) == 0 || slices.ContainsFunc(primary, isMissing) {
			continue
		}

		l.rewrite(func(e *check.Expr) *check.Expr {
			p.Meter.Check()
			for _, c := range ungroupedColumns(e, keys) {
				if c.Index >= source.offset && c.Index < source.offset+source.width && keys.Index(c) < 0 {
					keys.Add(c)
				}
			}
			return e
		})
	}
}

// groupKey checks a key of a pull query. It may refer to a column of the result, as in standard SQL.
func (p *Planner) groupKey(r relation, written syntax.Expr, l *selection) (*check.Expr, error) {
	key, err := p.Expr(written, r.scope)

	_, isLiteral := written.(*syntax.Literal)
	if err != nil || isLiteral || key.Op == check.OpOuter {
		index, referenceErr := l.reference(written)
		if referenceErr != nil || index < 0 {
			return key, cmp.Or(referenceErr, err)
		}

		key = l.items[index].Expr
		p.Meter.Hold(key.TreeSize())
	}

	call := cmp.Or(key.Find(check.OpAggregate), key.Find(check.OpWindow), key.Find(check.OpGrouping))
	if call != nil || usesBeyond(key, r.Width) {
		return nil, written.Source().Pos.Failf(sqlstate.GroupingError,
			"GROUP BY cannot use %s, which is computed from a group", key)
	}

	return key, checkKeyType(key)
}

// explodeKeys computes the table functions in the keys of a pull query before the rows are grouped.
func (p *Planner) explodeKeys(r relation, keys []*check.Expr, s *syntax.Select, l *selection) (_ relation, err error) {
	var calls check.List
	for _, key := range keys {
		key.Walk(func(e *check.Expr) {
			if e.Op == check.OpExplode && calls.Index(e) < 0 {
				calls.Add(e)
				err = cmp.Or(err, checkNesting(e))
			}
		})
	}

	switch {
	case err != nil || calls.Exprs == nil:
		return r, err
	case s.Window != nil:
		return r, calls.Exprs[0].Errorf("with WINDOW, GROUP BY cannot use a table function; put it in FROM")
	}

	r, err = p.apply(r, &Explode{Exprs: slices.Clone(calls.Exprs)})
	first := r.Width
	r.Width += len(calls.Exprs)

	replace := func(e *check.Expr) *check.Expr {
		if e.Op != check.OpExplode || calls.Index(e) < 0 {
			return nil
		}
		return e.At(first + calls.Index(e))
	}

	l.rewrite(replace)
	for i, key := range keys {
		keys[i] = key.Rewrite(replace)
	}

	return r, err
}

// grouping returns the value of a call of GROUPING for the rows of an Aggregate: a bit for each argument, which is set
// where the row's grouping set lacks that key.
func grouping(call *check.Expr, op *Aggregate) (*check.Expr, error) {
	integer := types.Of(types.KindInt)
	out := &check.Expr{Op: check.OpSwitch, Type: integer, Source: call.Source}

	keys := make([]int, len(call.Args))
	for i, arg := range call.Args {
		if keys[i] = slices.IndexFunc(op.GroupBy, arg.Equal); keys[i] < 0 {
			return out, arg.Failf(sqlstate.GroupingError,
				"GROUPING takes expressions of GROUP BY, and %s is none; add it there", arg)
		}
	}

	none := check.Literal(int32(0), integer)
	if op.Sets == nil {
		return none, nil
	}

	out.Args = []*check.Expr{check.ColumnAt(len(op.GroupBy)+len(op.Calls)+windowBounds, integer)}
	for i, set := range op.Sets {
		var bits int32
		for _, key := range keys {
			bits <<= 1
			if !slices.Contains(set, key) {
				bits++
			}
		}
		out.Args = append(out.Args, check.Literal(int32(i), integer), check.Literal(bits, integer))
	}

	out.Args = append(out.Args, none)
	return out, nil
}
