package exec

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/sql/eval"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

// maxStatesAtOnce limits the states that one open window keeps in memory.
const maxStatesAtOnce = 8

func orNil(row *types.Row) types.Row {
	if row == nil {
		return nil
	}
	return *row
}

func (b *builder) join(s *plan.Step, op *plan.KeyJoin, left, right flow) flow {
	both := func(k Key, l, r types.Row) types.Row { return joined(s, l, r, k.Values) }
	if !s.Table { // a change of a table has two rows at once
		row := make(types.Row, s.Width)
		both = func(k Key, l, r types.Row) types.Row {
			clear(row)
			return joinInto(row, s, l, r, k.Values)
		}
	}
	keepLeft := func(k Key, l types.Row, r *types.Row) types.Row { return both(k, l, orNil(r)) }
	keepRight := func(k Key, r types.Row, l *types.Row) types.Row { return both(k, orNil(l), r) }
	keepBoth := func(k Key, l, r *types.Row) types.Row { return both(k, orNil(l), orNil(r)) }
	name, keys := streams.As(s.Name), streams.Keys(keysOf(s.Keys))
	switch {
	case op.Within != nil:
		if plan.Is[*plan.KeyJoin](left.step) { // its rows, which this join stores, may be larger than any input
			left.changes = b.fitting(left.changes)
		}
		l, r, w := left.changes.stream(), right.changes.stream(), joinWindow(op.Within)
		switch op.Kind {
		case syntax.LeftJoin:
			return flow{changes: pipelineOf(streams.LeftJoinStreams(l, r, w, keepLeft, name, keys))}
		case syntax.RightJoin:
			w.Before, w.After = w.After, w.Before
			return flow{changes: pipelineOf(streams.LeftJoinStreams(r, l, w, keepRight, name, keys))}
		case syntax.FullJoin:
			return flow{changes: pipelineOf(streams.OuterJoinStreams(l, r, w, keepBoth, name, keys))}
		}
		return flow{changes: pipelineOf(streams.JoinStreams(l, r, w, both, name, keys))}
	case !s.Table:
		options := b.pruning(s)
		if op.AsOf {
			options = append(options, streams.AsOf())
		}

		l, r := left.changes.stream(), right.table(options...)
		options = []streams.Option{name, keys}
		if op.Grace > 0 {
			options = append(options, streams.JoinGrace(op.Grace))
		}

		if op.Kind == syntax.LeftJoin {
			return flow{changes: pipelineOf(streams.LeftJoinTable(l, r, keepLeft, options...))}
		}
		return flow{changes: pipelineOf(streams.JoinTable(l, r, both, options...))}
	}

	var options []streams.Option
	if b.plan.KeepsVersions() && op.ForeignKey == nil {
		options = append(options, streams.InStep())
	}

	l, r := left.table(options...), right.table(options...)
	if op.ForeignKey != nil && b.Limits.StateBytes > 0 { // this join stores its results
		whole := both
		both = func(k Key, l, r types.Row) types.Row { return b.trimmed(k, whole(k, l, r)) }
	}
	columns := b.CompileAll(op.ForeignKey)
	foreignKey := func(_ Key, row types.Row) (Key, bool) {
		k := Key{Values: eval.Row(columns, row)}
		return k, !k.isNull()
	}
	switch {
	case op.ForeignKey != nil && op.Kind == syntax.LeftJoin:
		return flow{stored: new(streams.LeftJoinForeignKey(l, r, foreignKey, keepLeft, name))}
	case op.ForeignKey != nil:
		return flow{stored: new(streams.JoinForeignKey(l, r, foreignKey, both, name))}
	case op.Kind == syntax.LeftJoin:
		return flow{stored: new(streams.LeftJoinTables(l, r, keepLeft))}
	case op.Kind == syntax.RightJoin:
		return flow{stored: new(streams.LeftJoinTables(r, l, keepRight))}
	case op.Kind == syntax.FullJoin:
		return flow{stored: new(streams.OuterJoinTables(l, r, keepBoth))}
	}
	return flow{stored: new(streams.JoinTables(l, r, both))}
}

// joinWindow follows ksqlDB: without a grace period, rows stay for a day, and an outer join does not wait for a match.
func joinWindow(w *syntax.Within) streams.JoinWindow {
	if w.Grace != nil {
		return streams.JoinWindow{Before: w.Before, After: w.After, Grace: *w.Grace}
	}
	return streams.JoinWindow{Before: w.Before, After: w.After, Grace: max(24*time.Hour-w.Before-w.After, 0), Eager: true}
}

// must fails the current record, because the functions of an aggregation cannot return an error.
func must(state types.Row, err error) types.Row {
	if err != nil {
		panic(err)
	}
	return state
}

func (b *builder) aggregate(s *plan.Step, op *plan.Aggregate, in flow) pipeline {
	a, columns, name := b.aggregatesOf(s), b.CompileAll(op.GroupBy), streams.As(s.Name)
	keys, states := streams.Keys(keysOf(plan.Partitioning{})), streams.Values(rowsOf(len(op.Calls)))
	keyOf := func(row types.Row) Key { return Key{Values: eval.Row(columns, row)} }
	add := b.limitedState(op, a, a.add)
	evaluated := slices.Clone(op.GroupBy)
	for _, e := range op.Functions() {
		evaluated = append(evaluated, e.Args...)
	}
	identity := func(k Key) Key { return k }
	keepsNull := b.plan.Settings.IsStandard()
	isNullGroup := func(k Key) bool { return !keepsNull && k.hasNull() }
	if in.step.Table {
		fits := b.fitsChange(evaluated)
		all := in.table()
		pipelineOf(all.ToStream()).apply(func(r *record) bool { // the filter would also count the rows that are taken back
			if !r.NullValue && isNullGroup(keyOf(r.Value)) {
				b.dropNullGroup()
			}
			return false
		}).stream()

		rows := all.Filter(func(_ Key, row types.Row) bool { return !isNullGroup(keyOf(row)) && fits(row) })
		options := []streams.Option{name}
		if b.plan.KeepsVersions() && a.commutative {
			options = append(options, streams.InStep())
		}

		groupOf := func(_ Key, row types.Row) (Key, types.Row) { return keyOf(row), eval.Row(a.args, row) }
		groups := streams.GroupTableBy(rows, groupOf, options...)
		remove := func(_ Key, input, state types.Row) types.Row { return must(a.update(state, input, true)) }
		totals := streams.AggregateTable(groups, add, remove, name, states)
		if a.countsRows {
			totals = totals.Filter(func(_ Key, state types.Row) bool {
				rows, _ := state[a.shown].(int64) // NULL if the group's only row was dropped
				return rows != 0
			})
		}
		return results(b, s, a, totals, identity)
	}
	groupOf, argsOf := projection(columns), projection(a.args)
	grouped := b.droppingLarge(in.changes, evaluated).apply(func(r *record) bool {
		if r.NullValue {
			return false
		}
		key := Key{Values: groupOf(r.Value)}
		r.Key, r.NullKey = key, false
		if isNullGroup(key) {
			b.dropNullGroup()
			return false
		}
		r.Value = argsOf(r.Value)
		return true
	})
	keepsVersions := b.plan.KeepsVersions() && s.Table && !op.Final
	merges := b.plan.Mode == plan.Persistent && b.plan.Settings.Bool(settings.MergeUpdates) && a.stateBytes > 0 && !keepsVersions
	if merges && a.commutative && paneOf(s) > 0 {
		grouped = grouped.then(a.combine(s))
	}
	if op.Repartition {
		grouped = b.queued(grouped)
	}
	inputs := grouped.stream()
	if op.Repartition {
		options := []streams.Option{name, keys, streams.Values(rowsOf(0))}
		if op.Route != nil {
			options = append(options, routeBy(op.Route))
		}
		inputs = inputs.Repartition(options...)
	}
	if keepsVersions && s.MixesTimes() && !op.FollowsOffsets() {
		inputs = inTimeOrder(s, inputs)
	}
	groups := inputs.GroupByKey(keys)
	switch w := op.Window; {
	case w == nil:
		return results(b, s, a, streams.Aggregate(groups, add, name, states), identity)
	case w.Kind == syntax.Counting:
		out := pipelineOf(streams.CountWindows(groups, w.Rows, w.AdvanceRows, add, name, states)).apply(func(r *record) bool {
			r.Value = a.result(r.Key, r.Value)
			return true
		})
		if op.Having != nil {
			out = b.filter(op.Having, out)
		}
		return out
	}
	windows, options := hoppingWindows(op.Window), []streams.Option{name, states}
	if op.Window.Kind == syntax.Session {
		windows = streams.Sessions(op.Window.Size)
		merge := b.limitedState(op, a, a.merge)
		options = append(options, streams.MergeSessions(func(k Key, state, later types.Row) types.Row {
			return merge(k, later, state)
		}))
	}
	if merges {
		options = append(options, streams.Cached(a.stateBytes))

		// The windows of a row begin together, and end soon after each other.
		a.statesAtOnce = min(windowsPerRow(op.Window), maxStatesAtOnce)
	}
	windows = windows.Grace(*op.Window.Grace)
	if op.Final {
		windows = windows.Final()
	}
	return results(b, s, a, streams.AggregateWindows(streams.Window(groups, windows), add, options...),
		func(k streams.Windowed[Key]) Key {
			return Key{Values: k.Key.Values, Start: k.Start.UnixMilli(), End: k.End.UnixMilli()}
		})
}

// inTimeOrder sorts the input of a step, so that its result passes through the rows of each time.
func inTimeOrder(s *plan.Step, in stream) stream {
	return in.InTimeOrder(streams.As(s.Name+"-order"), streams.Keys(keysOf(plan.Partitioning{})), streams.Values(rowsOf(0)))
}

// results turns the states of an aggregation into rows, and applies HAVING.
func results[K any](b *builder, s *plan.Step, a *aggregates, states streams.Table[K, types.Row], keyOf func(K) Key) pipeline {
	op := s.Op.(*plan.Aggregate)

	var condition eval.Func
	if op.Having != nil {
		condition = b.Compile(op.Having)
		passed := b.anyCondition(condition, op.Replaced)
		states = states.Filter(func(k K, state types.Row) (holds bool) {
			key := keyOf(k)
			b.computeResult(s, key, func() { holds = passed(a.result(key, state)) })
			return holds
		})
	}
	var row types.Row
	var bounds Key // of the last row
	var start, end any = bounds.Start, bounds.End
	rows := pipelineOf(streams.Map(states.ToStream(), func(k K, state types.Row) (Key, types.Row) {
		key := keyOf(k)
		if state == nil {
			return key, nil
		}
		if key.Start != bounds.Start || key.End != bounds.End { // windows close together, and converting their bounds allocates
			bounds, start, end = key, key.Start, key.End
		}

		var result types.Row // a deletion, if its loss is accepted
		b.computeResult(s, key, func() {
			row = append(a.appendResult(row[:0], key.Values, state), start, end)
			result = row
		})
		return key, result
	}))
	if op.Replaced != nil {
		return deleteUnless(rows, condition)
	}
	return rows
}
