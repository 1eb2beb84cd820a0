package plan

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// groupKeys checks GROUP BY, and returns the fields GroupBy and Sets of an Aggregate.
func (p *Planner) groupKeys(r relation, s *syntax.Select, l *selection) (_ []*check.Expr, sets [][]int, err error) {
	if p.mode != Pull {
		exprs, err := p.keyExprs(s.GroupBy, r.scope, "GROUP BY")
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
		return nil, written.Source().Pos.Errorf("GROUP BY cannot use %s, which is computed from a group", key)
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
			return out, arg.Errorf("GROUPING takes expressions of GROUP BY, and %s is none; add it there", arg)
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
