package streams

import (
	"cmp"
	"fmt"
	"time"

	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// JoinTable joins each record of a stream with the current value of its key in a table, or with the value at the record's time if
// the table has the option [Versioned] or [AsOf].
// It drops records without a match, and those with a null key or value. A result has the time of the
// record. It takes the options As, Keys and Values, which are for the stream if it has to be repartitioned or held back, and JoinGrace.
func JoinTable[K, V, T, R any](s Stream[K, V], tb Table[K, T], join func(K, V, T) R, opts ...Option) Stream[K, R] {
	return Stream[K, R]{core: s.core.joinTable(tb.core, "JoinTable", innerJoining(join), opts)}
}

// LeftJoinTable is JoinTable that passes nil for a record without a match, which includes one with a null key.
func LeftJoinTable[K, V, T, R any](s Stream[K, V], tb Table[K, T], join func(K, V, *T) R, opts ...Option) Stream[K, R] {
	return Stream[K, R]{core: s.core.joinTable(tb.core, "LeftJoinTable", leftJoining(join), opts)}
}

// JoinGrace lets the updates of a table arrive up to d later than the records that need them.
//
// With a [Versioned] table, it holds each record back until the stream's time is d later, and d must not exceed the table's
// history. With [AsOf], a record waits until the table has an update that is more than d later, or for d by the wall clock.
func JoinGrace(d time.Duration) Option {
	return Option{"JoinGrace", func(o *options) { o.grace = o.millis("JoinGrace", d) }}
}

func (s stream) joinTable(tb *table, operator string, how joining, opts []Option) *stream {
	o := parseOptions(s.b, operator, opts, "As", "Keys", "Values", "JoinGrace")
	name := o.nameOr("table-join")
	if s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values); !s.keys.isSet() {
		s.keys = tb.keys
	}
	if !how.kind.keepLeft {
		s = s.dropNulls(func(r record) bool { return r.noKey })
	}
	s = s.partitioned(name).dropNulls(func(r record) bool { return r.noValue })
	s.watermarks = cmp.Or(s.watermarks, tb.watermarks)

	meets := &task.Lookup{AsOf: tb.asOf != nil}
	switch {
	case o.grace == nil:
	case meets.AsOf:
		meets.Grace = *o.grace
	case tb.history == nil || *tb.history < *o.grace:
		s.b.graph().Errorf("%s: JoinGrace needs a table with the option Versioned, and a history that is at least as long, "+
			"or one with the option AsOf", operator)
	default:
		s = s.delayed(name+"-Buffer", *o.grace)
	}

	out := newJoinEdge[record](s.b, "table-join", s.node, tb.b, tb.node)
	out.node.Stores, out.node.Lookup = tb.stores, meets
	openLookup := tb.lookupForStream(out.node)
	connect(s.edge, out, func(t *task.Task, next func(record)) func(record) {
		lookup, result := openLookup(t), new(slot)
		return func(r record) {
			var found timestamped
			if !r.noKey {
				found = lookup(r.key, r.time)
			}
			if found.found || how.kind.keepLeft {
				value := how.join(result, r.key, r.value, found.orNil())
				next(record{key: r.key, value: value, time: r.time, noKey: r.noKey})
			}
		}
	})
	return s.withValues(how.values, out)
}

// lookupForStream returns what opens, for a task, the function that reads the value that a record with a time is joined with.
func (tb *table) lookupForStream(join *task.Node) func(*task.Task) func(ref, int64) timestamped {
	if tb.lookupAt == nil {
		return tb.lookupCurrent
	}
	if tb.asOf == nil {
		return tb.lookupAt
	}

	openClock := tb.asOf.addStream(join)
	return func(t *task.Task) func(ref, int64) timestamped {
		observe, lookup := openClock(t), tb.lookupAt(t)
		return func(key ref, time int64) timestamped {
			observe(time)
			return lookup(key, time)
		}
	}
}

// lookupCurrent reads the current value, as Java does. It warns once if that is a later one, and other tasks write an input,
// which makes the order a matter of chance.
func (tb *table) lookupCurrent(t *task.Task) func(ref, int64) timestamped {
	lookup, checked := tb.lookup(t), t.Env.OnWarning == nil
	return func(key ref, time int64) timestamped {
		found := lookup(key)
		if checked || !found.found || found.time <= time {
			return found
		}

		checked = true
		if t.Time.HasWriters() {
			t.Env.OnWarning("streams_table_ahead",
				"records were joined with later rows of a table, because one side comes through a repartition or another query; "+
					adviceForLaterRows+", and in Go give the table the option AsOf",
				fmt.Sprintf("in task %s, a record from %s has met a row from %s",
					t.ID, eventtime.Format(time), eventtime.Format(found.time)))
		}
		return found
	}
}

// newJoinEdge adds an operator with two copartitioned parents, each with its builder.
func newJoinEdge[T any](b *Builder, kind string, left *task.Node, rightBuilder *Builder, right *task.Node) *edge[T] {
	if b != rightBuilder {
		b.graph().Errorf("%s combines streams of two builders", kind)
		return newEdge[T](b, kind, left)
	}
	out := newEdge[T](b, kind, left, right)
	out.node.Copartitioned = true
	return out
}

// JoinTables joins two tables by their keys. The result has the keys that are in both, each with the later of the two times. It is
// computed when it is needed; call Materialize to query it.
func JoinTables[K, L, R, V any](left Table[K, L], right Table[K, R], join func(K, L, R) V) Table[K, V] {
	return Table[K, V]{core: joinTables(left.core, right.core, innerJoining(join))}
}

// LeftJoinTables is JoinTables for all keys of the left table. A missing right value is nil.
func LeftJoinTables[K, L, R, V any](left Table[K, L], right Table[K, R], join func(K, L, *R) V) Table[K, V] {
	return Table[K, V]{core: joinTables(left.core, right.core, leftJoining(join))}
}

// OuterJoinTables is JoinTables for the keys of either table. A missing value is nil.
func OuterJoinTables[K, L, R, V any](left Table[K, L], right Table[K, R], join func(K, *L, *R) V) Table[K, V] {
	return Table[K, V]{core: joinTables(left.core, right.core, outerJoining(join))}
}

// joinKind says which sides of a join have results without a match.
type joinKind struct{ keepLeft, keepRight bool }

var (
	innerJoin = joinKind{}
	leftJoin  = joinKind{keepLeft: true}
	outerJoin = joinKind{keepLeft: true, keepRight: true}
)

func joinTables(left, right *table, how joining) *table {
	combine := func(value *slot, key ref, l, r timestamped) (result timestamped) {
		if l.found && (r.found || how.kind.keepLeft) || r.found && how.kind.keepRight {
			result.value, result.found = how.join(value, key, l.orNil(), r.orNil()), true
		}
		if l.found {
			result.time = l.time
		}
		if r.found {
			result.time = max(result.time, r.time)
		}
		return result
	}
	out := &table{keys: left.keys, values: how.values, watermarks: cmp.Or(left.watermarks, right.watermarks)}
	out.edge = newJoinEdge[change](left.b, "tables-join", left.node, right.b, right.node)
	out.stores = append(append(out.stores, left.stores...), right.stores...)
	out.node.Stores = out.stores
	out.node.JoinsTables = true
	sendOld := new(bool)
	joinSide(left, right, out, how.kind.keepLeft, sendOld, combine)
	joinSide(right, left, out, how.kind.keepRight, sendOld, func(value *slot, key ref, r, l timestamped) timestamped {
		return combine(value, key, l, r)
	})
	out.needOld = func() {
		*sendOld = true
		left.needOld()
		right.needOld()
	}
	out.lookup = func(t *task.Task) func(ref) timestamped {
		l, r, value := left.lookup(t), right.lookup(t), new(slot)
		return func(key ref) timestamped { return combine(value, key, l(key), r(key)) }
	}
	return out
}

// joinSide passes the changes of one table of a join to its result. keep says that its keys need no match.
func joinSide(
	this, other, out *table, keep bool, sendOld *bool, combine func(out *slot, key ref, a, b timestamped) timestamped,
) {
	if keep {
		this.needOld()
	}
	connect(this.edge, out.edge, func(t *task.Task, next func(change)) func(change) {
		lookup := other.lookup(t)
		lastDeletion := task.Operator(t, out.node, func() *int64 { return new(int64) })
		var oldValue, newValue slot
		return func(c change) {
			if c.outdated {
				return
			}

			// If the other side has changed since this time, the result never gets the row that it had then.
			match := lookup(c.key)
			changedAt := *lastDeletion
			if match.found {
				changedAt = match.time
			}
			if changedAt > c.time {
				t.Time.NoteLack(changedAt)
			}
			if c.noValue {
				*lastDeletion = max(*lastDeletion, c.time)
			}

			if !match.found && (!keep || c.noValue && c.noOld) && !t.Repeats {
				return
			}
			var old timestamped
			if *sendOld {
				old = combine(&oldValue, c.key, timestamped{c.old, c.time, !c.noOld}, match)
			}
			result := combine(&newValue, c.key, timestamped{c.value, c.time, !c.noValue}, match)
			next(change{
				key: c.key, value: result.value, old: old.value, time: max(c.time, result.time), noValue: !result.found, noOld: !old.found,
			})
		}
	})
}
