package streams

import (
	"slices"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// Table has the latest value of each key. Its operators see every update, and a null value deletes a key.
type Table[K, V any] struct {
	*edge[change[K, V]]
	keys       serde.Serde[K] // nil for the default
	values     serde.Serde[V]
	watermarks *task.Watermarks

	// lookup returns a function that reads the current value of a key. A node that uses it must list stores.
	lookup func(*task.Task) func(K) timestamped[V]
	stores []*task.Store
	// keyValues is the store that has exactly the entries of the table, or nil.
	keyValues *typedStore[K, V]
	// lookupAt is lookup as of a time. It is nil unless the table has the option Versioned or AsOf.
	lookupAt func(*task.Task) func(K, int64) timestamped[V]
	history  *int64     // how long a versioned table keeps old versions, in ms; nil for any other
	asOf     *task.Node // the table with the option AsOf that lookupAt reads, or nil
	// needOld makes the table's changes carry their old values, which costs a read. Otherwise noOld is always set.
	needOld func()
}

// ToTable turns the stream into a table. It drops records with a null key. It takes the options As, Keys, Values, Versioned,
// AsOf and Prune.
func (s Stream[K, V]) ToTable(opts ...Option) Table[K, V] {
	return s.toTable(parseOptions(s.b, "ToTable", opts, "As", "Keys", "Values", "Versioned", "AsOf", "Prune"))
}

func (s Stream[K, V]) toTable(o *options) Table[K, V] {
	name := o.nameOr("table")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	s = s.dropNulls(func(r record[K, V]) bool { return r.noKey }).partitioned(name)
	if o.history != nil {
		return versionedTable(s, name, *o.history)
	}
	store := addKeyValueStore(s.b, name, s.keys, s.values)
	keep := typed[func(V) bool](o, "Prune", o.prune)
	if keep != nil {
		store.prune(o.pruneVersion, keep)
	}

	sendOld := new(bool)
	out := newEdge[change[K, V]](s.b, "table", s.node)
	tb := storedTable(out, store, sendOld, s.watermarks)
	openReplaced := func(*task.Task) *replacedValues[K, V] { return nil }
	if o.asOf {
		var replaced *task.Store
		replaced, openReplaced = addReplacedValues(s.b, store, out.node)
		tb.stores = append(tb.stores, replaced)
		tb.asOf = out.node
		tb.lookupAt = func(t *task.Task) func(K, int64) timestamped[V] { return openReplaced(t).at }
	}

	connect(s.edge, out, func(t *task.Task, next func(change[K, V])) func(record[K, V]) {
		values, replaced := store.open(t), openReplaced(t)
		return func(r record[K, V]) {
			key := values.keys.encode(r.key)
			var old timestamped[V]
			if *sendOld {
				old = values.get(key)
			}
			if replaced != nil {
				replaced.keep(key, r.time)
			}

			if keep != nil && !r.noValue && !keep(r.value) {
				values.PutInChangelog(key, values.values.encode(r.value), r.time)
			} else {
				values.put(key, r.value, r.noValue, r.time)
			}
			next(change[K, V]{key: r.key, value: r.value, old: old.value, time: r.time, noValue: r.noValue, noOld: !old.found})
		}
	})
	return tb
}

// storedTable returns the table of an operator that keeps its results in a key-value store.
func storedTable[K, V any](out *edge[change[K, V]], store *typedStore[K, V], sendOld *bool, watermarks *task.Watermarks) Table[K, V] {
	out.node.Stores = append(out.node.Stores, store.Store)
	return Table[K, V]{
		edge: out, keys: store.keys, values: store.values, watermarks: watermarks,
		keyValues: store, lookup: store.lookup, stores: []*task.Store{store.Store}, needOld: func() { *sendOld = true },
	}
}

// ToStream returns the updates of the table. A deleted key has a null value.
func (tb Table[K, V]) ToStream() Stream[K, V] {
	out := then(tb.edge, "to-stream", func(_ *task.Task, next func(record[K, V])) func(change[K, V]) {
		return func(c change[K, V]) { next(record[K, V]{key: c.key, value: c.value, time: c.time, noValue: c.noValue}) }
	})
	return Stream[K, V]{edge: out, keys: tb.keys, values: tb.values, watermarks: tb.watermarks}
}

// Materialize keeps the table in a store of its own, so that queries can read the result of Filter, MapTable or a join. It takes
// the options As, Keys and Values.
func (tb Table[K, V]) Materialize(opts ...Option) Table[K, V] {
	return tb.ToStream().toTable(parseOptions(tb.b, "Materialize", opts, "As", "Keys", "Values"))
}

// Filter keeps the keys for which keep returns true, and deletes the others. It emits no deletion for a key that it did not have.
func (tb Table[K, V]) Filter(keep func(K, V) bool) Table[K, V] {
	out := transformTable(tb, "filter", func(key K, value V) (V, bool) {
		if keep(key, value) {
			return value, true
		}
		return *new(V), false
	})
	out.values = tb.values
	out.needOld()
	return out
}

// MapTable gives each key of a table a new value.
func MapTable[K, V, V2 any](tb Table[K, V], f func(K, V) V2) Table[K, V2] {
	return transformTable(tb, "map-values", func(key K, value V) (V2, bool) { return f(key, value), true })
}

// transformTable returns a view of a table. f reports whether the key stays.
func transformTable[K, V, V2 any](tb Table[K, V], kind string, f func(K, V) (V2, bool)) Table[K, V2] {
	apply := func(key K, value V, null bool) (result V2, isNull bool) {
		if null {
			return result, true
		}
		result, ok := f(key, value)
		return result, !ok
	}
	sendOld, joined := false, followsTableJoin(tb.node)
	out := Table[K, V2]{keys: tb.keys, watermarks: tb.watermarks, stores: tb.stores, history: tb.history}
	out.edge = then(tb.edge, kind, func(t *task.Task, next func(change[K, V2])) func(change[K, V]) {
		return func(c change[K, V]) {
			result := change[K, V2]{key: c.key, time: c.time, outdated: c.outdated}
			result.value, result.noValue = apply(c.key, c.value, c.noValue)
			result.old, result.noOld = apply(c.key, c.old, c.noOld || !sendOld)
			// As in Java, a filter does not delete what it did not have, unless that makes a version.
			if kind != "filter" || tb.history != nil || !result.noValue || !result.noOld || joined && t.Repeats {
				next(result)
			}
		}
	})
	out.needOld = func() {
		sendOld = true
		tb.needOld()
	}
	view := func(key K, current timestamped[V]) timestamped[V2] {
		value, null := apply(key, current.value, !current.found)
		return timestamped[V2]{value, current.time, !null}
	}
	out.lookup = func(t *task.Task) func(K) timestamped[V2] {
		lookup := tb.lookup(t)
		return func(key K) timestamped[V2] { return view(key, lookup(key)) }
	}
	if tb.lookupAt != nil {
		out.asOf = tb.asOf
		out.lookupAt = func(t *task.Task) func(K, int64) timestamped[V2] {
			lookup := tb.lookupAt(t)
			return func(key K, time int64) timestamped[V2] { return view(key, lookup(key, time)) }
		}
	}
	return out
}

// followsTableJoin reports whether the rows of a node depend on the order in which its task reads two tables.
func followsTableJoin(n *task.Node) bool {
	return n.JoinsTables || slices.ContainsFunc(n.Parents, followsTableJoin)
}
