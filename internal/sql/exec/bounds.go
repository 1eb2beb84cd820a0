package exec

import (
	"math"
	"slices"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Interval holds the numbers from First to Last, both included.
type Interval struct{ First, Last int64 }

// Bounds say which records of a topic a pull query can use. A scan may pass others too.
type Bounds struct {
	// Times are the timestamps of the records in milliseconds.
	Times, Offsets Interval
	// Partitions reports whether a partition has any.
	Partitions func(int32) bool
}

// Everything returns the bounds of a whole topic.
func Everything() Bounds {
	all := Interval{math.MinInt64, math.MaxInt64}
	return Bounds{all, all, func(int32) bool { return true }}
}

// Clip cuts spans to the partitions and offsets of the bounds, in place.
func (b Bounds) Clip(spans []records.Span) []records.Span {
	spans = slices.DeleteFunc(spans, func(s records.Span) bool { return !b.Partitions(s.Partition) })
	for i := range spans {
		s := &spans[i]
		if s.End == records.Open || s.End > s.Next {
			s.End = s.Next
		}
		s.End = max(min(s.End-1, b.Offsets.Last)+1, 0)
		s.Start = min(max(s.Start, b.Offsets.First), s.End)
	}
	return spans
}

// boundsOf returns the bounds that a condition, which may be nil, sets on a source. A table needs all records of a key, and a key
// stays in its partition.
func (q *query) boundsOf(s *plan.Source, condition *check.Expr) Bounds {
	b := Everything()
	if condition == nil {
		return b
	}
	if s.Kind == syntax.Stream {
		b.Offsets = q.intervalOf(condition, plan.RowOffset)
		if s.TimeColumn == "" {
			b.Times = q.intervalOf(condition, plan.RowTime)
		}
	}
	var tests []func(types.Row) any
	for _, e := range condition.Conjuncts() {
		if usesOnly(e, plan.RowPartition) && e.Find(check.OpCall) == nil {
			tests = append(tests, q.Compile(e))
		}
	}
	b.Partitions = func(p int32) bool {
		return !slices.ContainsFunc(tests, func(test func(types.Row) any) bool { return test(types.Row{plan.RowPartition: p}) != true })
	}
	return b
}

// usesOnly reports whether an expression uses no column except one.
func usesOnly(e *check.Expr, column int) (only bool) {
	only = true
	e.Walk(func(e *check.Expr) {
		only = only && (e.Op != check.OpColumn || e.Index == column) && e.Name != "RANDOM"
	})
	return only
}

// intervalOf returns the values of a column for which a condition can hold.
func (q *query) intervalOf(e *check.Expr, column int) Interval {
	all := Everything().Times
	if e.Op == syntax.And || e.Op == syntax.Or {
		a, b := q.intervalOf(e.Args[0], column), q.intervalOf(e.Args[1], column)
		if e.Op == syntax.And {
			return Interval{max(a.First, b.First), min(a.Last, b.Last)}
		}
		return Interval{min(a.First, b.First), max(a.Last, b.Last)}
	}
	at := slices.IndexFunc(e.Args, func(arg *check.Expr) bool { return arg.Op == check.OpColumn && arg.Index == column })
	var values []int64
	for i, arg := range e.Args {
		if i == at {
			continue
		}
		if at < 0 || !usesOnly(arg, -1) {
			return all
		}
		n, ok := types.Int(q.Compile(arg)(nil))
		if !ok {
			return all
		}
		values = append(values, n)
	}
	less, greater := e.Op == syntax.Less || e.Op == syntax.LessOrEqual, e.Op == syntax.Greater || e.Op == syntax.GreaterOrEqual
	strict := e.Op == syntax.Less || e.Op == syntax.Greater
	switch {
	case less && at == 0 || greater && at == 1:
		if all.Last = values[0]; strict && all.Last > math.MinInt64 {
			all.Last--
		}
	case less || greater:
		if all.First = values[0]; strict && all.First < math.MaxInt64 {
			all.First++
		}
	case e.Op == syntax.Equal || at == 0 && (e.Op == syntax.Between || e.Op == syntax.In):
		return Interval{slices.Min(values), slices.Max(values)}
	}
	return all
}

// keysOf returns the only keys for which a condition, which may be nil, can hold. ok is false if it does not name them.
func (q *query) keysOf(condition *check.Expr, s *plan.Source) (keys []types.Row, ok bool) {
	const maxKeys = 100_000
	columns, indexes := s.Part(plan.KeyRole)
	keys = []types.Row{nil}
	for i, index := range indexes {
		values := q.valuesOf(condition, index)
		if values == nil || len(keys)*len(values) > maxKeys {
			return nil, false
		}
		var longer []types.Row
		seen := map[string]bool{}
		for _, e := range values {
			v, err := types.Cast(e.Type, columns[i].Type).Apply(q.Compile(e)(nil))
			id := string(types.AppendValue(nil, v))
			if err != nil || seen[id] {
				continue
			}

			seen[id] = true
			for _, key := range keys {
				longer = append(longer, append(slices.Clip(key), v))
			}
		}
		keys = longer
	}
	return keys, true
}

// isKeyRange reports whether a condition, which may be nil, has what ksqlDB calls a range scan: one bound on the only key of a
// table without windows, which is a STRING.
func isKeyRange(condition *check.Expr, s *plan.Source) bool {
	columns, indexes := s.Part(plan.KeyRole)
	if condition == nil || s.Window != nil || len(columns) != 1 || columns[0].Type.Kind != types.KindString {
		return false
	}
	isKey := func(e *check.Expr) bool { return e.Op == check.OpColumn && e.Index == indexes[0] }
	bounds := 0
	for _, e := range condition.Conjuncts() {
		switch e.Op {
		case syntax.Less, syntax.LessOrEqual, syntax.Greater, syntax.GreaterOrEqual:
			if isKey(e.Args[0]) && usesOnly(e.Args[1], -1) || isKey(e.Args[1]) && usesOnly(e.Args[0], -1) {
				bounds++
			}
		}
	}
	return bounds == 1
}

// valuesOf returns the constants that a condition restricts a column to, such as 1 and 2 for id IN (1, 2). It returns nil if the
// condition allows other values.
func (q *query) valuesOf(e *check.Expr, column int) []*check.Expr {
	switch {
	case e == nil:
		return nil
	case e.Op == syntax.And || e.Op == syntax.Or:
		a, b := q.valuesOf(e.Args[0], column), q.valuesOf(e.Args[1], column)
		if e.Op == syntax.Or && (a == nil || b == nil) {
			return nil
		}
		return append(a, b...) // the condition itself sorts out what AND excludes
	case e.Op != syntax.Equal && e.Op != syntax.In:
		return nil
	}
	at := slices.IndexFunc(e.Args, func(arg *check.Expr) bool { return arg.Op == check.OpColumn && arg.Index == column })
	if at < 0 {
		return nil
	}
	values := slices.Delete(slices.Clone(e.Args), at, at+1)
	// Several large integers or decimals equal one DOUBLE.
	isExact := func(v *check.Expr) bool {
		return v.Type.Kind != types.KindDouble || e.Args[at].Type.Kind == types.KindDouble
	}
	if slices.ContainsFunc(values, func(v *check.Expr) bool { return !usesOnly(v, -1) || !isExact(v) }) {
		return nil
	}
	return values
}
