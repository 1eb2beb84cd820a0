package streams

import (
	"cmp"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// Grouped is a stream whose records are aggregated by key. Aggregations ignore records with a null key. Most also
// ignore null values; see [Window] for the exceptions.
type Grouped[K, V any] struct{ *grouping[K, V] }

type grouping[K, V any] struct {
	stream  Stream[K, V]
	name    string // of the repartition topic
	arrived bool   // stream is in the tasks that own its keys
}

// GroupByKey groups the records by their keys. It takes the options As, which names the repartition topic if one is needed, Keys
// and Values.
func (s Stream[K, V]) GroupByKey(opts ...Option) Grouped[K, V] {
	o := parseOptions(s.b, "GroupByKey", opts, "As", "Keys", "Values")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	return Grouped[K, V]{&grouping[K, V]{stream: s, name: o.name}}
}

// GroupBy groups the records by new keys. It takes the options of GroupByKey.
func GroupBy[K, V, K2 any](s Stream[K, V], keyOf func(K, V) K2, opts ...Option) Grouped[K2, V] {
	return SelectKey(s, keyOf).GroupByKey(opts...)
}

// input returns the records that have a key, in the tasks that own their keys. As in Java, a repartition topic
// without a name is named after the store. All aggregations of a grouping share it.
func (g *grouping[K, V]) input(store string) Stream[K, V] {
	if !g.arrived {
		g.stream = g.stream.dropNulls(func(r record[K, V]) bool { return r.noKey }).partitioned(cmp.Or(g.name, store))
		g.arrived = true
	}
	return g.stream
}

// Count counts the records of each key. It takes the options As and Keys.
func (g Grouped[K, V]) Count(opts ...Option) Table[K, int64] {
	return aggregate(g, parseOptions(g.stream.b, "Count", opts, "As", "Keys"), counting[K, V]())
}

// Reduce combines the values of each key. The first value is the first result. It takes the options As, Keys and Values.
func (g Grouped[K, V]) Reduce(combine func(result, value V) V, opts ...Option) Table[K, V] {
	return aggregate(g, parseOptions(g.stream.b, "Reduce", opts, "As", "Keys", "Values"), reducing[K](combine, g.stream.values))
}

// Aggregate folds the values of each key into an aggregate, which starts as the zero value. It takes the options As, Keys, Values
// and Initial.
func Aggregate[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A, opts ...Option) Table[K, A] {
	o := parseOptions(g.stream.b, "Aggregate", opts, "As", "Keys", "Values", "Initial")
	return aggregate(g, o, folding(o, add))
}

// Initial makes each aggregate start as the result of a function instead of as the zero value, like Java's Initializer. The
// function must return a new value each time if the aggregate is changed in place, as a map is. Sessions are merged into a new
// one, so there it must not change the result.
func Initial[A any](initial func() A) Option {
	return Option{"Initial", func(o *options) { o.initial = initial }}
}

// initialOf returns the function that starts an aggregate.
func initialOf[A any](o *options) func() A {
	if initial := typed[func() A](o, "Initial", o.initial); initial != nil {
		return initial
	}
	return func() (zero A) { return zero }
}

// aggregator is what Count, Reduce and Aggregate differ in.
type aggregator[K, V, A any] struct {
	kind   string
	add    func(key K, value V, aggregate A, first bool) A
	values serde.Serde[A] // nil for the default
}

func counting[K, V any]() aggregator[K, V, int64] {
	return aggregator[K, V, int64]{"count", func(_ K, _ V, n int64, _ bool) int64 { return n + 1 }, serde.For[int64]()}
}

func reducing[K, V any](combine func(V, V) V, values serde.Serde[V]) aggregator[K, V, V] {
	return aggregator[K, V, V]{"reduce", func(_ K, value, result V, first bool) V {
		if first {
			return value
		}
		return combine(result, value)
	}, values}
}

func folding[K, V, A any](o *options, add func(K, V, A) A) aggregator[K, V, A] {
	initial := initialOf[A](o)
	return aggregator[K, V, A]{kind: "aggregate", add: func(key K, value V, aggregate A, first bool) A {
		if first {
			aggregate = initial()
		}
		return add(key, value, aggregate)
	}}
}

func aggregate[K, V, A any](g Grouped[K, V], o *options, agg aggregator[K, V, A]) Table[K, A] {
	name := o.nameOr(agg.kind)
	in := g.input(name).dropNulls(func(r record[K, V]) bool { return r.noValue })
	store := addKeyValueStore(in.b, name, keysOr(o, in.keys), valuesOr(o, agg.values))
	sendOld := new(bool)
	out := then(in.edge, agg.kind, func(t *task.Task, next func(change[K, A])) func(record[K, V]) {
		results := store.open(t)
		return func(r record[K, V]) {
			next(results.update(r.key, r.time, *sendOld, func(before timestamped[A]) (A, bool) {
				return agg.add(r.key, r.value, before.value, !before.found), true
			}))
		}
	})
	return storedTable(out, store, sendOld, in.watermarks)
}

// update replaces the aggregate of a key, and returns the change. f reports whether there is a result. Its time is the latest of
// the records in it.
func (s *openStore[K, V]) update(key K, time int64, sendOld bool, f func(before timestamped[V]) (V, bool)) change[K, V] {
	encoded := s.keys.encode(key)
	before := s.get(encoded)
	c := change[K, V]{key: key, time: max(time, before.time), noOld: !sendOld || !before.found}
	if !c.noOld {
		c.old = s.get(encoded).value // a copy, because f may change the aggregate in place
	}
	value, ok := f(before)
	c.value, c.noValue = value, !ok
	s.put(encoded, c.value, c.noValue, c.time)
	return c
}
