package streams

import (
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// CountWindows emits the aggregate of a key's last size records after each slide records, as Flink's countWindow does. With slide
// equal to size, each record is in one window. With a smaller slide the windows overlap, and the first ones have fewer records.
// An aggregate starts as the zero value, and a result has the time of its last record. A window that is not complete stays open,
// even at the end of the input. It ignores null values, and takes the options As, Keys, Values and Initial.
func CountWindows[K, V, A any](g Grouped[K, V], size, slide int, add func(key K, value V, aggregate A) A, opts ...Option) Stream[K, A] {
	o := parseOptions(g.core.stream.b, "CountWindows", opts, "As", "Keys", "Values", "Initial")
	return Stream[K, A]{core: g.core.countWindows(o, size, slide, folding(initialOf[A](o), add))}
}

func (g *grouping) countWindows(o *options, size, slide int, agg aggregator) *stream {
	if size < 1 || slide < 1 {
		o.b.graph().Errorf("CountWindows: size and slide must be at least 1, and are %d and %d", size, slide)
	}
	name := o.nameOr("count-windows")
	in := g.input(o.operator, name).dropNulls(func(r record) bool { return r.noValue })
	store := addStore(in.b, name, state.Layout{ID: "count-windows"}, keysOr(o, in.keys), valuesOr(o, agg.values))
	out := then(in.edge, "count-windows", func(t *task.Task, next func(record)) func(record) {
		windows := newOpenStore(t, store)
		var buf []byte
		var complete, partial slot
		// A value has the number of records since the last result as a varint, and then the aggregates of the open windows.
		return func(r record) {
			key := windows.keys.encode(r.key)
			e, _ := windows.Get(key)
			seen, n := binary.Uvarint(e.Value)
			if n < 0 || seen >= uint64(slide) {
				task.Stop(fmt.Errorf("store %s was written with another slide; restore that, or reset the application", name))
			}
			open, position := fields{data: e.Value[n:]}, int(seen)+1
			buf = binary.AppendUvarint(buf[:0], uint64(position%slide))
			var result ref
			for end := slide; end-size < position; end += slide {
				var aggregate ref
				if len(open.data) > 0 {
					aggregate = windows.values.decode(open.sized())
					open.check(name)
				}
				if end == position {
					result = agg.add(&complete, r.key, r.value, aggregate)
				} else {
					buf = appendSized(buf, windows.values.encode(agg.add(&partial, r.key, r.value, aggregate)))
				}
			}
			if len(buf) == 1 && position == slide {
				windows.Delete(key, r.time)
			} else {
				windows.Put(key, buf, r.time)
			}
			if position == slide {
				next(record{key: r.key, value: result, time: r.time})
			}
		}
	})
	return windowResults(in, out, store)
}

// WindowUntil folds the values of each key into an aggregate until done returns true for it. Then it emits the aggregate with the
// time of that record, and starts again with the zero value. Queries see the open windows, which stay open at the end of the
// input. It ignores null values, and takes the options As, Keys, Values and Initial.
func WindowUntil[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A, done func(K, A) bool, opts ...Option) Stream[K, A] {
	o := parseOptions(g.core.stream.b, "WindowUntil", opts, "As", "Keys", "Values", "Initial")
	isDone := func(key, aggregate ref) bool { return done(deref[K](key), deref[A](aggregate)) }
	return Stream[K, A]{core: g.core.windowUntil(o, folding(initialOf[A](o), add), isDone)}
}

func (g *grouping) windowUntil(o *options, agg aggregator, done predicate) *stream {
	name := o.nameOr("window-until")
	in := g.input(o.operator, name).dropNulls(func(r record) bool { return r.noValue })
	store := addKeyValueStore(in.b, name, keysOr(o, in.keys), valuesOr(o, agg.values))
	out := then(in.edge, "window-until", func(t *task.Task, next func(record)) func(record) {
		var result slot
		windows := newOpenStore(t, store)
		return func(r record) {
			key := windows.keys.encode(r.key)
			aggregate := agg.add(&result, r.key, r.value, windows.get(key).value)
			closed := done(r.key, aggregate)
			if windows.put(key, aggregate, closed, r.time); closed {
				next(record{key: r.key, value: aggregate, time: r.time})
			}
		}
	})
	return windowResults(in, out, store)
}

func windowResults(in stream, out *edge[record], store *typedStore) *stream {
	out.node.Stores = []*task.Store{store.Store}
	results := in.withValues(store.values, out)
	results.keys = store.keys
	return results
}
