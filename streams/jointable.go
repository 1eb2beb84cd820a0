package streams

import (
	"cmp"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// JoinTable joins each record of a stream with the current value of its key in a table, or with the value at the record's time if
// the table has the option [Versioned] or [AsOf].
// It drops records without a match, and those with a null key or value. A result has the time of the
// record. It takes the options As, Keys and Values, which are for the stream if it has to be repartitioned or held back, and JoinGrace.
func JoinTable[K, V, T, R any](s Stream[K, V], tb Table[K, T], join func(K, V, T) R, opts ...Option) Stream[K, R] {
	return joinTable(s, tb, "JoinTable", false, func(key K, value V, found timestamped[T]) R { return join(key, value, found.value) }, opts)
}

// LeftJoinTable is JoinTable that passes nil for a record without a match, which includes one with a null key.
func LeftJoinTable[K, V, T, R any](s Stream[K, V], tb Table[K, T], join func(K, V, *T) R, opts ...Option) Stream[K, R] {
	adapted := func(key K, value V, found timestamped[T]) R { return join(key, value, found.pointer()) }
	return joinTable(s, tb, "LeftJoinTable", true, adapted, opts)
}

// JoinGrace makes a join with a [Versioned] table hold each record back until the stream's time is d later, so that updates of the
// table may arrive that much out of order. d must not exceed the table's history.
func JoinGrace(d time.Duration) Option {
	return Option{"JoinGrace", func(o *options) { o.grace = o.millis("JoinGrace", d) }}
}

func joinTable[K, V, T, R any](
	s Stream[K, V], tb Table[K, T], operator string, keepLeft bool, join func(K, V, timestamped[T]) R, opts []Option,
) Stream[K, R] {
	o := parseOptions(s.b, operator, opts, "As", "Keys", "Values", "JoinGrace")
	name := o.nameOr("table-join")
	if s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values); s.keys == nil {
		s.keys = tb.keys
	}
	if !keepLeft {
		s = s.dropNulls(func(r record[K, V]) bool { return r.noKey })
	}
	s = s.partitioned(name).dropNulls(func(r record[K, V]) bool { return r.noValue })
	if s.watermarks = cmp.Or(s.watermarks, tb.watermarks); o.grace != nil {
		if tb.history == nil || *tb.history < *o.grace {
			s.b.graph().Errorf("%s: JoinGrace needs a table with the option Versioned, and a history that is at least as long", operator)
		}
		s = s.delayed(name+"-Buffer", *o.grace)
	}
	out := newJoinEdge[record[K, R]](s.b, "table-join", s.node, tb.b, tb.node)
	out.node.Stores, out.node.Lookup = tb.stores, true
	out.node.AsOf = tb.asOf
	connect(s.edge, out, func(t *task.Task, next func(record[K, R])) func(record[K, V]) {
		lookup := tb.lookupForStream(t)
		return func(r record[K, V]) {
			var found timestamped[T]
			if !r.noKey {
				found = lookup(r.key, r.time)
			}
			if found.found && found.time > r.time {
				t.NoteLaterRow(out.node, r.time, found.time)
			}
			if !found.found && !r.noKey {
				t.NoteMiss(out.node, r.time)
			}
			if found.found || keepLeft {
				next(record[K, R]{key: r.key, value: join(r.key, r.value, found), time: r.time, noKey: r.noKey})
			}
		}
	})
	return withValues(s, out)
}

// lookupForStream returns a function that reads the value that a record with a time is joined with.
func (tb Table[K, V]) lookupForStream(t *task.Task) func(K, int64) timestamped[V] {
	if tb.lookupAt != nil {
		return tb.lookupAt(t)
	}
	lookup := tb.lookup(t)
	return func(key K, _ int64) timestamped[V] { return lookup(key) }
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
	return joinTables(left, right, innerJoin, func(key K, l timestamped[L], r timestamped[R]) V { return join(key, l.value, r.value) })
}

// LeftJoinTables is JoinTables for all keys of the left table. A missing right value is nil.
func LeftJoinTables[K, L, R, V any](left Table[K, L], right Table[K, R], join func(K, L, *R) V) Table[K, V] {
	return joinTables(left, right, leftJoin, func(key K, l timestamped[L], r timestamped[R]) V { return join(key, l.value, r.pointer()) })
}

// OuterJoinTables is JoinTables for the keys of either table. A missing value is nil.
func OuterJoinTables[K, L, R, V any](left Table[K, L], right Table[K, R], join func(K, *L, *R) V) Table[K, V] {
	return joinTables(left, right, outerJoin, func(key K, l timestamped[L], r timestamped[R]) V { return join(key, l.pointer(), r.pointer()) })
}

// joinKind says which sides of a join have results without a match.
type joinKind struct{ keepLeft, keepRight bool }

var (
	innerJoin = joinKind{}
	leftJoin  = joinKind{keepLeft: true}
	outerJoin = joinKind{keepLeft: true, keepRight: true}
)

func joinTables[K, L, R, V any](
	left Table[K, L], right Table[K, R], kind joinKind, join func(K, timestamped[L], timestamped[R]) V,
) Table[K, V] {
	combine := func(key K, l timestamped[L], r timestamped[R]) (result timestamped[V]) {
		if l.found && (r.found || kind.keepLeft) || r.found && kind.keepRight {
			result.value, result.found = join(key, l, r), true
		}
		if l.found {
			result.time = l.time
		}
		if r.found {
			result.time = max(result.time, r.time)
		}
		return result
	}
	out := Table[K, V]{keys: left.keys, watermarks: cmp.Or(left.watermarks, right.watermarks)}
	out.edge = newJoinEdge[change[K, V]](left.b, "tables-join", left.node, right.b, right.node)
	out.stores = append(append(out.stores, left.stores...), right.stores...)
	out.node.Stores = out.stores
	out.node.JoinsTables = true
	sendOld := new(bool)
	joinSide(left, right, out, kind.keepLeft, sendOld, combine)
	joinSide(right, left, out, kind.keepRight, sendOld, func(key K, r timestamped[R], l timestamped[L]) timestamped[V] {
		return combine(key, l, r)
	})
	out.needOld = func() {
		*sendOld = true
		left.needOld()
		right.needOld()
	}
	out.lookup = func(t *task.Task) func(K) timestamped[V] {
		l, r := left.lookup(t), right.lookup(t)
		return func(key K) timestamped[V] { return combine(key, l(key), r(key)) }
	}
	return out
}

// joinSide passes the changes of one table of a join to its result. keep says that its keys need no match.
func joinSide[K, A, B, V any](
	this Table[K, A], other Table[K, B], out Table[K, V], keep bool, sendOld *bool,
	combine func(K, timestamped[A], timestamped[B]) timestamped[V],
) {
	if keep {
		this.needOld()
	}
	connect(this.edge, out.edge, func(t *task.Task, next func(change[K, V])) func(change[K, A]) {
		lookup := other.lookup(t)
		return func(c change[K, A]) {
			if c.outdated {
				return
			}
			match := lookup(c.key)
			if !match.found && (!keep || c.noValue && c.noOld) && !t.Repeats {
				return
			}
			var old timestamped[V]
			if *sendOld {
				old = combine(c.key, timestamped[A]{c.old, c.time, !c.noOld}, match)
			}
			result := combine(c.key, timestamped[A]{c.value, c.time, !c.noValue}, match)
			next(change[K, V]{
				key: c.key, value: result.value, old: old.value, time: max(c.time, result.time), noValue: !result.found, noOld: !old.found,
			})
		}
	})
}
