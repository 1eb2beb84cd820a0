package streams

import (
	"context"
	"encoding/binary"
	"errors"
	"reflect"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// GroupedTable is a table whose values are aggregated by new keys. When a value changes, the old one is subtracted from its
// group's aggregate before the new one is added.
type GroupedTable[K, V any] struct {
	deltas Grouped[K, delta[V]]
	values serde.Serde[V]
}

// delta is what a group gains and loses. One of the two may be missing.
type delta[V any] struct {
	added, removed     V
	noAdded, noRemoved bool
}

// GroupTableBy groups a table. f returns the group of an entry, and the value that is aggregated. It takes the options As, which
// names the repartition topic, Keys and Values.
func GroupTableBy[K, V, K2, V2 any](tb Table[K, V], f func(K, V) (K2, V2), opts ...Option) GroupedTable[K2, V2] {
	o := parseOptions(tb.b, "GroupTableBy", opts, "As", "Keys", "Values")
	keys, values := orDefault(tb.b, keysOr[K2](o, nil)), orDefault(tb.b, valuesOr[V2](o, nil))
	tb.needOld()
	out := then(tb.edge, "group-by", func(_ *task.Task, next func(record[K2, delta[V2]])) func(change[K, V]) {
		return func(c change[K, V]) {
			if c.outdated {
				return
			}
			var oldKey, newKey K2
			d := delta[V2]{noAdded: c.noValue, noRemoved: c.noOld}
			if !c.noValue {
				newKey, d.added = f(c.key, c.value)
			}
			if !c.noOld {
				oldKey, d.removed = f(c.key, c.old)
			}
			// One record for both, so that the aggregate is never seen without the entry (KIP-904).
			if !c.noValue && !c.noOld && reflect.DeepEqual(oldKey, newKey) {
				next(record[K2, delta[V2]]{key: newKey, value: d, time: c.time})
				return
			}
			if !c.noOld {
				next(record[K2, delta[V2]]{key: oldKey, value: delta[V2]{removed: d.removed, noAdded: true}, time: c.time})
			}
			if !c.noValue {
				next(record[K2, delta[V2]]{key: newKey, value: delta[V2]{added: d.added, noRemoved: true}, time: c.time})
			}
		}
	})
	deltas := Stream[K2, delta[V2]]{edge: out, keys: keys, values: deltaSerde[V2]{values}, rekeyed: true, watermarks: tb.watermarks}
	return GroupedTable[K2, V2]{Grouped[K2, delta[V2]]{&grouping[K2, delta[V2]]{stream: deltas, name: o.name}}, values}
}

// Count counts the entries of each group. It takes the options As and Keys.
func (g GroupedTable[K, V]) Count(opts ...Option) Table[K, int64] {
	o := parseOptions(g.deltas.stream.b, "Count", opts, "As", "Keys")
	return aggregateTable(g, o, counting[K, V](), func(_ K, _ V, n int64) int64 { return n - 1 })
}

// Reduce combines the values of each group. The first value is the first result. It takes the options As, Keys and Values.
func (g GroupedTable[K, V]) Reduce(add, subtract func(result, value V) V, opts ...Option) Table[K, V] {
	o := parseOptions(g.deltas.stream.b, "Reduce", opts, "As", "Keys", "Values")
	return aggregateTable(g, o, reducing[K](add, g.values), func(_ K, value, result V) V { return subtract(result, value) })
}

// AggregateTable folds the values of each group into an aggregate, which starts as the zero value. It takes the options As, Keys,
// Values and Initial.
func AggregateTable[K, V, A any](g GroupedTable[K, V], add, subtract func(key K, value V, aggregate A) A, opts ...Option) Table[K, A] {
	o := parseOptions(g.deltas.stream.b, "AggregateTable", opts, "As", "Keys", "Values", "Initial")
	return aggregateTable(g, o, folding(o, add), subtract)
}

func aggregateTable[K, V, A any](g GroupedTable[K, V], o *options, agg aggregator[K, V, A], subtract func(K, V, A) A) Table[K, A] {
	name := o.nameOr(agg.kind)
	in := g.deltas.input(name)
	store := addKeyValueStore(in.b, name, keysOr(o, in.keys), valuesOr(o, agg.values))
	sendOld := new(bool)
	out := then(in.edge, agg.kind, func(t *task.Task, next func(change[K, A])) func(record[K, delta[V]]) {
		results := store.open(t)
		return func(r record[K, delta[V]]) {
			next(results.update(r.key, r.time, *sendOld, func(result timestamped[A]) (A, bool) {
				if !r.value.noRemoved && result.found {
					result.value = subtract(r.key, r.value.removed, result.value)
				}
				if !r.value.noAdded {
					return agg.add(r.key, r.value.added, result.value, !result.found), true
				}
				return result.value, result.found
			}))
		}
	})
	return storedTable(out, store, sendOld, in.watermarks)
}

// The last byte of a delta in Java's format. Java may also write these plus three, with one more byte before them.
const (
	deltaRemoved = iota // the removed value
	deltaAdded          // the added value
	deltaBoth           // the length of the added value as a varint, that value, and the removed one
)

var errBadDelta = errors.New("it is not the change of a table")

// deltaSerde encodes deltas in repartition topics.
type deltaSerde[V any] struct{ values serde.Serde[V] }

// Append implements serde.Serde.
func (s deltaSerde[V]) Append(ctx context.Context, dst []byte, f serde.Field, d delta[V]) ([]byte, error) {
	var err error
	switch {
	case d.noAdded:
		dst, err = s.values.Append(ctx, dst, f, d.removed)
		return append(dst, deltaRemoved), err
	case d.noRemoved:
		dst, err = s.values.Append(ctx, dst, f, d.added)
		return append(dst, deltaAdded), err
	}
	added, err := s.values.Append(ctx, nil, f, d.added)
	if err != nil {
		return dst, err
	}
	dst, err = s.values.Append(ctx, append(binary.AppendVarint(dst, int64(len(added))), added...), f, d.removed)
	return append(dst, deltaBoth), err
}

// Decode implements serde.Serde.
func (s deltaSerde[V]) Decode(ctx context.Context, f serde.Field, data []byte) (d delta[V], err error) {
	if len(data) == 0 {
		return d, errBadDelta
	}
	kind, data := data[len(data)-1], data[:len(data)-1]
	if kind > deltaBoth && len(data) > 0 {
		kind, data = kind-3, data[:len(data)-1]
	}
	added, removed := data, data
	if kind == deltaBoth {
		n, size := binary.Varint(data)
		if size <= 0 || n < 0 || n > int64(len(data)-size) {
			return d, errBadDelta
		}
		added, removed = data[size:size+int(n)], data[size+int(n):]
	} else if kind > deltaBoth {
		return d, errBadDelta
	}
	d.noAdded, d.noRemoved = kind == deltaRemoved, kind == deltaAdded
	if !d.noAdded {
		d.added, err = s.values.Decode(ctx, f, added)
	}
	if !d.noRemoved && err == nil {
		d.removed, err = s.values.Decode(ctx, f, removed)
	}
	return d, err
}
