package plan

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// MaxTop limits Top.Count, because each change writes all rows of a partition.
const MaxTop = 1000

// Top keeps the first rows of each partition in a query that keeps running. Its input only adds rows. It appends two
// columns, which are a row's ROW_NUMBER and its RANK.
//
// With OrderBy, a later row can take the place of an earlier one, so the result is a table. Without, the first rows to
// arrive stay, and the result is a stream.
type Top struct {
	PartitionBy []*check.Expr `json:"partitionBy,omitempty"`
	OrderBy     []SortKey     `json:"orderBy,omitempty"`
	// Count is the highest number that it keeps, or with Ties the highest rank.
	Count int  `json:"count"`
	Ties  bool `json:"ties,omitempty"`
	// Kept has the columns of the input that later steps need. The others are NULL.
	Kept []int `json:"kept,omitempty"`
	// Window, unless it is nil, holds a partition's rows back until their tumbling window closes, and then forgets
	// them. All rows of a partition are in one window.
	Window *syntax.Window `json:"window,omitempty"`
	// Bounds has WindowStartKey or WindowEndKey at the index of each key in PartitionBy that is a bound of the Window.
	Bounds map[int]int `json:"bounds,omitempty"`
	// OfClosed says that the input is an Aggregate that gives all rows of a partition at once and in one task, when
	// their window closes. Each result then comes once.
	OfClosed bool `json:"ofClosed,omitempty"`
}

func (t *Top) exprs() []**check.Expr {
	return slices.Concat(placesOf(t.PartitionBy), placesOfKeys(t.OrderBy))
}

// HasNumberInKey reports whether the key of a result is its partition and its number, and not only its partition.
func (t *Top) HasNumberInKey() bool {
	return t.OrderBy != nil && (t.Count > 1 || t.Ties || len(t.PartitionBy) == 0)
}

// top adds the step for the window functions of a query that keeps running, if it has any. An outer WHERE completes it.
func (p *Planner) top(r relation, s *syntax.Select, l *selection) (_ relation, err error) {
	first := l.find(check.OpWindow)
	if first == nil {
		return r, nil
	}

	if aggregate, ok := r.Op.(*Aggregate); r.Table && !(ok && aggregate.Final) {
		return r, first.Failf(sqlstate.FeatureNotSupported,
			"%s over rows that change needs retractions, so it is not supported in a query that keeps "+
				"running; read a stream, or groups with a WINDOW and EMIT FINAL", first.Name)
	}

	op := &Top{PartitionBy: first.Args[1].Args, OrderBy: sortKeys(first.Args[2].Args)}
	for _, key := range op.PartitionBy {
		if err := checkKeyType(key); err != nil {
			return r, err
		}
	}

	number := r.Width
	l.rewrite(func(e *check.Expr) *check.Expr {
		switch {
		case e.Op != check.OpWindow:
			return nil
		case !e.Args[1].Equal(first.Args[1]) || !e.Args[2].Equal(first.Args[2]):
			err = onlyInPull(e.Source.Pos, "a second window in OVER")
		case e.Name == string(RowNumber):
			return e.At(number)
		case e.Name != string(Rank) || op.OrderBy == nil:
			err = onlyInPull(e.Source.Pos, "a window function other than ROW_NUMBER, or RANK with ORDER BY,")
		}
		return e.At(number + 1)
	})
	if err != nil {
		return r, err
	}

	if l.bounds != nil {
		if err := p.setTopWindow(op, s, l); err != nil {
			return r, err
		}
	}

	if groups, ok := r.Op.(*Aggregate); ok && groups.Final && op.OrderBy != nil {
		op.follow(groups)
	}
	if s.Emit == syntax.EmitFinal && op.Window == nil && !op.OfClosed && op.OrderBy != nil {
		p.Warnf("EMIT FINAL makes the groups final, but their ranking changes as they arrive; the last row of each " +
			"key counts; for a final ranking, add the WINDOWSTART of tumbling or hopping windows to PARTITION BY")
	}

	p.window = nil
	p.unbounded = first
	step := &Step{Op: op, Inputs: []*Step{r.Step}, Width: r.Width + 2, Table: op.OrderBy != nil, Name: p.name("top")}

	return relation{Step: step}, nil
}

// follow sets OfClosed if each partition is within one window of an aggregation, and routes the groups for that. Tasks
// close their windows at different moments, so a ranking behind a topic could not tell when it is complete.
func (t *Top) follow(groups *Aggregate) {
	w := groups.Window
	if w.Kind != syntax.Tumbling && w.Kind != syntax.Hopping {
		return
	}

	isKey := func(column int) bool {
		isColumn := func(e *check.Expr) bool { return e.Op == check.OpColumn && e.Index == column }
		return slices.ContainsFunc(t.PartitionBy, isColumn)
	}

	// When the clocks change, two windows can have the same end.
	start := len(groups.GroupBy) + len(groups.Calls)
	t.OfClosed = isKey(start) || isKey(start+1) && w.Zone == ""

	shared := slices.DeleteFunc(indexes(0, len(groups.GroupBy)), func(i int) bool { return !isKey(i) })
	if t.OfClosed && len(shared) < len(groups.GroupBy) {
		groups.Repartition, groups.Route = true, &Route{Keys: shared}
	}
}

// setTopWindow sets Window and Bounds for a query with WINDOW and without groups.
func (p *Planner) setTopWindow(t *Top, s *syntax.Select, l *selection) error {
	w := *s.Window
	bounds := map[int]int{}
	for i, key := range t.PartitionBy {
		if bound := slices.IndexFunc(l.bounds, key.Equal); bound >= 0 {
			bounds[i] = WindowStartKey - bound
		}
	}

	switch {
	case s.Emit != syntax.EmitFinal && (w.Grace != nil || w.Retention > 0):
		return w.Pos.Errorf("without EMIT FINAL these windows never close; add it, or remove GRACE and RETENTION")
	case s.Emit != syntax.EmitFinal && len(bounds) == 0:
		return w.Pos.Errorf("this ranking would span all windows; add WINDOWSTART to PARTITION BY, or remove WINDOW")
	case s.Emit != syntax.EmitFinal:
		return nil
	case t.OrderBy == nil || len(bounds) == 0:
		return w.Pos.Errorf("EMIT FINAL ranks the rows of each window; write OVER (PARTITION BY WINDOWSTART ORDER BY …)")
	case w.Grace == nil:
		if err := p.requireGrace(w.Pos, closesAtOnce); err != nil {
			return err
		}
		w.Grace = new(time.Duration)
	}

	t.Window, t.Bounds = &w, bounds
	return nil
}

// tumbleRows computes the bounds of each row's window, for a query with WINDOW and window functions but no groups.
func (p *Planner) tumbleRows(r relation, s *syntax.Select, l *selection) error {
	w := s.Window
	if w == nil || s.GroupBy != nil || s.GroupingSets != nil {
		return nil
	}
	if l.find(check.OpAggregate) != nil || l.find(check.OpWindow) == nil {
		return nil
	}

	hasOwnTimes := true
	r.Walk(func(s *Step) {
		hasOwnTimes = hasOwnTimes && (p.mode == Pull || Is[*Read](s) || Is[*Filter](s) || Is[*Explode](s))
	})
	if w.Kind != syntax.Tumbling || w.Zone != "" || !hasOwnTimes {
		return w.Pos.Failf(sqlstate.FeatureNotSupported,
			"WINDOW without GROUP BY is only supported as TUMBLING, without a time zone, and on the "+
				"rows of one source; add GROUP BY")
	}

	long := types.Of(types.KindBigInt)
	compute := func(op syntax.Operator, a, b *check.Expr) *check.Expr {
		return &check.Expr{Op: op, Type: long, Args: []*check.Expr{a, b}}
	}

	size := check.Literal(w.Size.Milliseconds(), long)
	rowTime := check.ColumnAt(RowTime, long)
	shifted := compute(syntax.Add, rowTime, check.Literal((w.Size-w.Offset%w.Size).Milliseconds(), long))
	start := compute(syntax.Subtract, rowTime, compute(syntax.Remainder, shifted, size))

	l.bounds = []*check.Expr{start, compute(syntax.Add, start, size)}
	l.rewrite(func(e *check.Expr) *check.Expr {
		if e.Op != check.OpColumn || e.Index < r.Width {
			return nil
		}

		bound := *l.bounds[e.Index-r.Width]
		bound.Source = e.Source
		return &bound
	})

	return nil
}

// boundTop completes a Top with the first condition that limits its numbers or ranks, and returns the other conditions.
func (p *Planner) boundTop(r relation, condition *check.Expr) (_ relation, rest *check.Expr, err error) {
	op := r.Op.(*Top)
	number := r.Width - 2

	for _, e := range condition.Conjuncts() {
		column, highest, isExact := upperBound(e)
		if op.Count > 0 || column < number {
			rest = check.And(rest, e)
			continue
		}
		if highest < 1 || highest > MaxTop {
			return r, nil, e.Errorf("a query that keeps running can keep from 1 to %d rows of a partition; change %s", MaxTop, e)
		}

		op.Count, op.Ties = int(highest), column > number
		if !isExact {
			rest = check.And(rest, e)
		}
	}
	if op.Count == 0 {
		return r, nil, p.errUnbounded()
	}
	p.unbounded = nil

	for _, key := range op.PartitionBy {
		r.keys = append(r.keys, keyOf(key))
	}
	if op.HasNumberInKey() {
		place := check.ColumnAt(number, types.Of(types.KindBigInt))
		place.Source.Text = "ROW_NUMBER() OVER (…)"

		key := keyOf(place)
		if op.Ties {
			key.advice = "because rows that tie have the same RANK; select both functions over the same window"
		}
		r.keys = append(r.keys, key)
	}

	return r, rest, nil
}

func (p *Planner) errUnbounded() error {
	return p.unbounded.Errorf("a query that keeps running can only keep the first rows by %s; select it AS n in an "+
		"inner query, and add WHERE n <= 10 to the outer one", p.unbounded.Name)
}

// upperBound returns the column that a condition limits and its highest value, and reports whether the condition holds
// for all values from 1 to that. The column is -1 for another condition.
func upperBound(e *check.Expr) (column int, highest int64, isExact bool) {
	op, args := e.Op, e.Args
	switch op {
	case syntax.Greater, syntax.GreaterOrEqual:
		op, args = "<"+op[1:], []*check.Expr{args[1], args[0]}
	case syntax.Equal:
		if args[0].Op == check.OpConstant {
			args = []*check.Expr{args[1], args[0]}
		}
	case syntax.Less, syntax.LessOrEqual, syntax.Between:
	default:
		return -1, 0, false
	}

	highest, isWhole := types.Int(args[len(args)-1].Value.V)
	if args[0].Op != check.OpColumn || !isWhole {
		return -1, 0, false
	}
	if op == syntax.Less {
		highest--
	}

	return args[0].Index, highest, op != syntax.Between && (op != syntax.Equal || highest == 1)
}
