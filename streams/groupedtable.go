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
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *groupedTable
}

type groupedTable struct {
	deltas *grouping // its values are refs to a delta
	values *refSerde
}

// delta is what a group gains and loses. One of the two may be missing.
type delta struct {
	added, removed     ref
	noAdded, noRemoved bool

	addedSlot, removedSlot slot // hold the values of a decoded delta
}

// GroupTableBy groups a table. f returns the group of an entry, and the value that is aggregated. It takes the options As, which
// names the repartition topic, Keys, Values and InStep.
func GroupTableBy[K, V, K2, V2 any](tb Table[K, V], f func(K, V) (K2, V2), opts ...Option) GroupedTable[K2, V2] {
	return GroupedTable[K2, V2]{core: tb.core.groupBy(pairMapperOf(f), unsetSerde[K2](), unsetSerde[V2](), opts)}
}

func (tb *table) groupBy(f pairMapper, keys, values *refSerde, opts []Option) *groupedTable {
	o := parseOptions(tb.b, "GroupTableBy", opts, "As", "Keys", "Values", "InStep")
	keys, values = orDefault(tb.b, keysOr(o, keys)), orDefault(tb.b, valuesOr(o, values))
	tb.needOld()
	out := then(tb.edge, "group-by", func(_ *task.Task, next func(record)) func(change) {
		var newGroup, oldGroup, added, removed, sent slot
		return func(c change) {
			if c.outdated {
				return
			}
			var oldKey, newKey ref
			d := delta{noAdded: c.noValue, noRemoved: c.noOld}
			if !c.noValue {
				newKey, d.added = f(&newGroup, &added, c.key, c.value)
			}
			if !c.noOld {
				oldKey, d.removed = f(&oldGroup, &removed, c.key, c.old)
			}
			// One record for both, so that the aggregate is never seen without the entry (KIP-904).
			if !c.noValue && !c.noOld && reflect.DeepEqual(oldKey, newKey) {
				next(record{key: newKey, value: fill(&sent, d), time: c.time})
				return
			}
			if !c.noOld {
				next(record{key: oldKey, value: fill(&sent, delta{removed: d.removed, noAdded: true}), time: c.time})
			}
			if !c.noValue {
				next(record{key: newKey, value: fill(&sent, delta{added: d.added, noRemoved: true}), time: c.time})
			}
		}
	})
	deltas := stream{edge: out, keys: keys, values: newDeltaSerde(values), rekeyed: true, watermarks: tb.watermarks}
	return &groupedTable{&grouping{stream: deltas, name: o.name, sorts: o.inStep}, values}
}

// Count counts the entries of each group. It takes the options As, Keys and Cached.
func (g GroupedTable[K, V]) Count(opts ...Option) Table[K, int64] {
	o := parseOptions(g.core.deltas.stream.b, "Count", opts, "As", "Keys", "Cached")
	return Table[K, int64]{core: g.core.aggregate(o, counting(), countBy(-1))}
}

// Reduce combines the values of each group. The first value is the first result. It takes the options As, Keys, Values
// and Cached.
func (g GroupedTable[K, V]) Reduce(add, subtract func(result, value V) V, opts ...Option) Table[K, V] {
	o := parseOptions(g.core.deltas.stream.b, "Reduce", opts, "As", "Keys", "Values", "Cached")
	return Table[K, V]{core: g.core.aggregate(o, reducing(reducerOf(add), g.core.values), reducerOf(subtract))}
}

// AggregateTable folds the values of each group into an aggregate, which starts as the zero value. It takes the options As, Keys,
// Values, Initial and Cached.
func AggregateTable[K, V, A any](g GroupedTable[K, V], add, subtract func(key K, value V, aggregate A) A, opts ...Option) Table[K, A] {
	o := parseOptions(g.core.deltas.stream.b, "AggregateTable", opts, "As", "Keys", "Values", "Initial", "Cached")
	initial := initialOf[A](o)
	return Table[K, A]{core: g.core.aggregate(o, folding(initial, add), adderOf(initial, subtract))}
}

func (g *groupedTable) aggregate(o *options, agg aggregator, subtract adder) *table {
	name := o.nameOr(agg.kind)
	return aggregateByKey(g.deltas.input(o.operator, name), name, o, agg, func(add adder) keyFolder {
		return func(out *slot, r record, aggregate ref) ref {
			d := r.value.(*delta)
			if !d.noRemoved && aggregate != nil {
				aggregate = subtract(out, r.key, d.removed, aggregate)
			}
			if !d.noAdded {
				aggregate = add(out, r.key, d.added, aggregate)
			}
			return aggregate
		}
	})
}

// The last byte of a delta in Java's format. Java may also write these plus three, with one more byte before them.
const (
	deltaRemoved = iota // the removed value
	deltaAdded          // the added value
	deltaBoth           // the length of the added value as a varint, that value, and the removed one
)

var errBadDelta = errors.New("it is not the change of a table")

// deltaSerde encodes deltas in repartition topics.
type deltaSerde struct{ values *refSerde }

func newDeltaSerde(values *refSerde) *refSerde {
	s, t := deltaSerde{values}, &dataType{of: reflect.TypeFor[delta]()}
	return &refSerde{dataType: t, typed: s, json: values.json, append: s.append, decode: s.decode}
}

func (s deltaSerde) append(ctx context.Context, dst []byte, f *serde.Field, v ref) ([]byte, error) {
	d := v.(*delta)

	var err error
	switch {
	case d.noAdded:
		dst, err = s.values.append(ctx, dst, f, d.removed)
		return append(dst, deltaRemoved), err
	case d.noRemoved:
		dst, err = s.values.append(ctx, dst, f, d.added)
		return append(dst, deltaAdded), err
	}
	added, err := s.values.append(ctx, nil, f, d.added)
	if err != nil {
		return dst, err
	}
	dst, err = s.values.append(ctx, append(binary.AppendVarint(dst, int64(len(added))), added...), f, d.removed)
	return append(dst, deltaBoth), err
}

func (s deltaSerde) decode(ctx context.Context, f *serde.Field, data []byte, out *slot) (_ ref, err error) {
	if out.ref == nil {
		out.ref = new(delta)
	}
	d := out.ref.(*delta)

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
		d.added, err = s.values.decode(ctx, f, added, &d.addedSlot)
	}
	if !d.noRemoved && err == nil {
		d.removed, err = s.values.decode(ctx, f, removed, &d.removedSlot)
	}
	return d, err
}
