package streams

import (
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// Table has the latest value of each key. Its operators see every update, and a null value deletes a key.
type Table[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *table
}

// table is a Table without its types. It does not change once a Table has it.
type table struct {
	*edge[change]
	keys       *refSerde
	values     *refSerde
	watermarks *task.Watermarks

	// lookup returns a function that reads the current value of a key, which is valid until its next call. A node
	// that uses it must list stores.
	lookup func(*task.Task) func(ref) timestamped
	stores []*task.Store
	// keyValues is the store that has exactly the entries of the table, or nil.
	keyValues *typedStore
	// lookupAt is lookup as of a time. It is nil unless the table has the option Versioned or AsOf.
	lookupAt func(*task.Task) func(ref, int64) timestamped
	history  *int64     // how long a versioned table keeps old versions, in ms; nil for any other
	asOf     *asOfTable // the table with the option AsOf that lookupAt reads, or nil
	// needOld makes the table's changes carry their old values, which costs a read. Otherwise noOld is always set.
	needOld func()
}

// ToTable turns the stream into a table. It drops records with a null key. It takes the options As, Keys, Values, Versioned,
// AsOf, InStep and Prune.
func (s Stream[K, V]) ToTable(opts ...Option) Table[K, V] {
	return Table[K, V]{core: s.core.toTable(opts)}
}

func (s stream) toTable(opts []Option) *table {
	return s.storeAsTable(parseOptions(s.b, "ToTable", opts, "As", "Keys", "Values", "Versioned", "AsOf", "InStep", "Prune"))
}

func (s stream) storeAsTable(o *options) *table {
	name := o.nameOr("table")
	s.keys, s.values = keysOr(o, s.keys), valuesOr(o, s.values)
	s = s.dropNulls(func(r record) bool { return r.noKey }).partitioned(name)
	if o.history != nil {
		return versionedTable(s, name, *o.history)
	}
	store := addKeyValueStore(s.b, name, s.keys, s.values)
	keep := adapted[func(ref) bool](o, "Prune", o.prune, s.values.of)
	if keep != nil {
		store.prune(o.pruneVersion, keep)
	}

	sendOld := new(bool)
	out := newEdge[change](s.b, "table", s.node)
	out.node.TakesMergedUpdates = !o.asOf
	out.node.InStep = o.inStep
	tb := storedTable(out, store, sendOld, s.watermarks)
	if o.asOf {
		var replaced *task.Store
		tb.asOf, replaced = addAsOfTable(s.b, store, out.node)
		tb.stores = append(tb.stores, replaced)
		tb.lookupAt = func(t *task.Task) func(ref, int64) timestamped { return tb.asOf.open(t).at }
	}

	connect(s.edge, out, func(t *task.Task, next func(change)) func(record) {
		values := newOpenStore(t, store)
		var versions *history
		if tb.asOf != nil {
			versions = tb.asOf.open(t)
		}

		return func(r record) {
			key := values.keys.encode(r.key)
			var old timestamped
			if *sendOld {
				old = values.get(key)
			}

			value := values.values.encodeUnless(r.noValue, r.value)
			if versions != nil {
				versions.update(key, value, r.time)
			}

			switch {
			case r.noValue:
				values.Delete(key, r.time)
			case keep != nil && !keep(r.value):
				values.PutInChangelog(key, value, r.time)
			default:
				values.Put(key, value, r.time)
			}
			next(change{key: r.key, value: r.value, old: old.value, time: r.time, noValue: r.noValue, noOld: !old.found})
		}
	})
	return tb
}

// storedTable returns the table of an operator that keeps its results in a key-value store.
func storedTable(out *edge[change], store *typedStore, sendOld *bool, watermarks *task.Watermarks) *table {
	out.node.Stores = append(out.node.Stores, store.Store)
	return &table{
		edge: out, keys: store.keys, values: store.values, watermarks: watermarks,
		keyValues: store, lookup: store.lookup, stores: []*task.Store{store.Store}, needOld: func() { *sendOld = true },
	}
}

// ToStream returns the updates of the table. A deleted key has a null value.
func (tb Table[K, V]) ToStream() Stream[K, V] {
	return Stream[K, V]{core: tb.core.toStream()}
}

func (tb *table) toStream() *stream {
	out := then(tb.edge, "to-stream", func(_ *task.Task, next func(record)) func(change) {
		return func(c change) { next(record{key: c.key, value: c.value, time: c.time, noValue: c.noValue}) }
	})
	return &stream{edge: out, keys: tb.keys, values: tb.values, watermarks: tb.watermarks}
}

// Materialize keeps the table in a store of its own, so that queries can read the result of Filter, MapTable or a join. It takes
// the options As, Keys and Values.
func (tb Table[K, V]) Materialize(opts ...Option) Table[K, V] {
	return Table[K, V]{core: tb.core.materialize(opts)}
}

func (tb *table) materialize(opts []Option) *table {
	return tb.toStream().storeAsTable(parseOptions(tb.b, "Materialize", opts, "As", "Keys", "Values"))
}

// Filter keeps the keys for which keep returns true, and deletes the others. It emits no deletion for a key that it did not have.
func (tb Table[K, V]) Filter(keep func(K, V) bool) Table[K, V] {
	adapted := func(key, value ref) bool { return keep(deref[K](key), deref[V](value)) }
	return Table[K, V]{core: tb.core.filter(adapted)}
}

func (tb *table) filter(keep predicate) *table {
	out := tb.transform("filter", tb.values, func(_ *slot, key, value ref) ref {
		if keep(key, value) {
			return value
		}
		return nil
	})
	out.needOld()
	return out
}

// MapTable gives each key of a table a new value.
func MapTable[K, V, V2 any](tb Table[K, V], f func(K, V) V2) Table[K, V2] {
	return Table[K, V2]{core: tb.core.transform("map-values", unsetSerde[V2](), mapperOf(f))}
}

// transform returns a view of a table. f returns nil to delete the key.
func (tb *table) transform(kind string, values *refSerde, f mapper) *table {
	apply := func(out *slot, key, value ref, null bool) (result ref, isNull bool) {
		if null {
			return result, true
		}
		result = f(out, key, value)
		return result, result == nil
	}
	sendOld, joined := false, followsTableJoin(tb.node)
	out := &table{keys: tb.keys, values: values, watermarks: tb.watermarks, stores: tb.stores, history: tb.history}
	out.edge = then(tb.edge, kind, func(t *task.Task, next func(change)) func(change) {
		var value, old slot
		return func(c change) {
			result := change{key: c.key, time: c.time, outdated: c.outdated}
			result.value, result.noValue = apply(&value, c.key, c.value, c.noValue)
			result.old, result.noOld = apply(&old, c.key, c.old, c.noOld || !sendOld)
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
	view := func(out *slot, key ref, current timestamped) timestamped {
		value, null := apply(out, key, current.value, !current.found)
		return timestamped{value, current.time, !null}
	}
	out.lookup = func(t *task.Task) func(ref) timestamped {
		lookup, value := tb.lookup(t), new(slot)
		return func(key ref) timestamped { return view(value, key, lookup(key)) }
	}
	if tb.lookupAt != nil {
		out.asOf = tb.asOf
		out.lookupAt = func(t *task.Task) func(ref, int64) timestamped {
			lookup, value := tb.lookupAt(t), new(slot)
			return func(key ref, time int64) timestamped { return view(value, key, lookup(key, time)) }
		}
	}
	return out
}

// followsTableJoin reports whether the rows of a node depend on the order in which its task reads two tables.
func followsTableJoin(n *task.Node) bool {
	return n.JoinsTables || slices.ContainsFunc(n.Parents, followsTableJoin)
}
