package streams

import (
	"cmp"

	"github.com/klamm/klamm/streams/internal/task"
)

// Grouped is a stream whose records are aggregated by key. Aggregations ignore records with a null key. Most also
// ignore null values; see [Window] for the exceptions.
type Grouped[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *grouping
}

type grouping struct {
	// sorts says that the records are put in time order once they have arrived.
	sorts   bool
	stream  stream
	name    string // of the repartition topic
	arrived bool   // stream is in the tasks that own its keys

	keysOnly bool
}

// GroupByKey groups the records by their keys. It takes the options As, which names the repartition topic if one is needed, Keys,
// Values and KeysOnly.
func (s Stream[K, V]) GroupByKey(opts ...Option) Grouped[K, V] {
	return Grouped[K, V]{core: s.core.groupByKey(opts)}
}

func (s stream) groupByKey(opts []Option) *grouping {
	o := parseOptions(s.b, "GroupByKey", opts, "As", "Keys", "Values", "KeysOnly")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	if o.keysOnly {
		s.values = emptyValues(s.values.dataType)
	}
	return &grouping{stream: s, name: o.name, keysOnly: o.keysOnly}
}

// GroupBy groups the records by new keys. It takes the options of GroupByKey.
func GroupBy[K, V, K2 any](s Stream[K, V], keyOf func(K, V) K2, opts ...Option) Grouped[K2, V] {
	return SelectKey(s, keyOf).GroupByKey(opts...)
}

// input returns the records with a key for an operator, in the tasks that own their keys. As in Java, a repartition topic
// without a name is named after the store. All aggregations of a grouping share it.
func (g *grouping) input(operator, store string) stream {
	if operator != "Count" {
		g.needValues(operator)
	}

	if !g.arrived {
		g.stream = g.stream.dropNulls(func(r record) bool { return r.noKey }).partitioned(cmp.Or(g.name, store))
		if g.sorts {
			g.stream = g.stream.sorted(cmp.Or(g.name, store) + "-order")
		}
		g.arrived = true
	}
	return g.stream
}

// Count counts the records of each key. It takes the options As, Keys and Cached.
func (g Grouped[K, V]) Count(opts ...Option) Table[K, int64] {
	return Table[K, int64]{core: g.core.count(opts)}
}

func (g *grouping) count(opts []Option) *table {
	return g.aggregate(parseOptions(g.stream.b, "Count", opts, "As", "Keys", "Cached"), counting())
}

// Reduce combines the values of each key. The first value is the first result. It takes the options As, Keys, Values and Cached.
func (g Grouped[K, V]) Reduce(combine func(result, value V) V, opts ...Option) Table[K, V] {
	return Table[K, V]{core: g.core.reduce(reducerOf(combine), opts)}
}

func (g *grouping) reduce(add adder, opts []Option) *table {
	return g.aggregate(parseOptions(g.stream.b, "Reduce", opts, "As", "Keys", "Values", "Cached"), reducing(add, g.stream.values))
}

// Aggregate folds the values of each key into an aggregate, which starts as the zero value. It takes the options As, Keys,
// Values, Initial and Cached.
func Aggregate[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A, opts ...Option) Table[K, A] {
	o := parseOptions(g.core.stream.b, "Aggregate", opts, "As", "Keys", "Values", "Initial", "Cached")
	return Table[K, A]{core: g.core.aggregate(o, folding(initialOf[A](o), add))}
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
type aggregator struct {
	kind   string
	add    adder
	values *refSerde
}

// adder adds a value to an aggregate, which is nil for the first value. It always puts the result in out, which may
// hold the aggregate.
type adder func(out *slot, key, value, aggregate ref) ref

func counting() aggregator {
	return aggregator{"count", countBy(1), unsetSerde[int64]().builtinSerde()}
}

func countBy(step int64) adder {
	return func(out *slot, _, _, count ref) ref { return fill(out, deref[int64](count)+step) }
}

func reducing(add adder, values *refSerde) aggregator { return aggregator{"reduce", add, values} }

//go:noinline
func reducerOf[V any](combine func(V, V) V) adder {
	return func(out *slot, _, value, result ref) ref {
		v := deref[V](value)
		if result != nil {
			v = combine(deref[V](result), v)
		}
		return fill(out, v)
	}
}

func folding[K, V, A any](initial func() A, add func(K, V, A) A) aggregator {
	return aggregator{"aggregate", adderOf(initial, add), unsetSerde[A]()}
}

//go:noinline
func adderOf[K, V, A any](initial func() A, add func(K, V, A) A) adder {
	return func(out *slot, key, value, aggregate ref) ref {
		before := deref[A](aggregate)
		if aggregate == nil {
			before = initial()
		}
		return fill(out, add(deref[K](key), deref[V](value), before))
	}
}

// keyFolder applies a record to an aggregate, and puts the result in out. It gets nil for no aggregate, and then may return nil.
type keyFolder func(out *slot, r record, aggregate ref) ref

func (g *grouping) aggregate(o *options, agg aggregator) *table {
	name := o.nameOr(agg.kind)
	in := g.input(o.operator, name).dropNulls(func(r record) bool { return r.noValue })
	return aggregateByKey(in, name, o, agg, func(add adder) keyFolder {
		return func(out *slot, r record, aggregate ref) ref { return add(out, r.key, r.value, aggregate) }
	})
}

// aggregateByKey adds an aggregation without windows. folderOf gets the adder that a task must use.
func aggregateByKey(in stream, name string, o *options, agg aggregator, folderOf func(adder) keyFolder) *table {
	store := addKeyValueStore(in.b, name, keysOr(o, in.keys), valuesOr(o, agg.values))
	sendOld := new(bool)
	out := newEdge[change](in.b, agg.kind, in.node)
	out.node.TakesMergedUpdates = true

	connect(in.edge, out, func(t *task.Task, next func(change)) func(record) {
		results := newOpenStore(t, store)
		if o.cachedBytes > 0 && t.Env.Topology.MayMergeUpdates(out.node) {
			cache := &keyCache{
				task:       t,
				store:      results,
				fold:       folderOf(agg.forCache(results.values).add),
				sendOld:    *sendOld,
				next:       next,
				entryBytes: o.cachedBytes,
				entries:    map[string]*keyEntry{},
			}
			t.AddCache(out.node, cache.flush)
			return cache.process
		}

		fold, result := folderOf(agg.add), new(slot)
		return func(r record) {
			c := results.update(r.key, r.time, *sendOld, func(before ref) ref { return fold(result, r, before) })
			if c.time > r.time {
				t.Time.NoteLack(c.time)
			}
			next(c)
		}
	})
	return storedTable(out, store, sendOld, in.watermarks)
}

// update replaces the aggregate of a key, and returns the change. f gets and returns nil for no aggregate. The time
// of the result is the latest of the records in it.
func (s *openStore) update(key ref, time int64, sendOld bool, f func(before ref) ref) change {
	encoded := s.keys.encode(key)
	before := s.get(encoded)
	c := change{key: key, time: max(time, before.time), noOld: !sendOld || !before.found}
	if !c.noOld {
		e, _ := s.Get(encoded)
		c.old = s.values.decodeTo(&s.old, e.Value) // a copy, because f may change the aggregate in place
	}
	c.value = f(before.value)
	c.noValue = c.value == nil
	s.put(encoded, c.value, c.noValue, c.time)
	return c
}
