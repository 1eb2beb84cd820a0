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
	o := parseOptions(g.stream.b, "CountWindows", opts, "As", "Keys", "Values", "Initial")
	initial := initialOf[A](o)
	if size < 1 || slide < 1 {
		o.b.graph().Errorf("CountWindows: size and slide must be at least 1, and are %d and %d", size, slide)
	}
	name := o.nameOr("count-windows")
	in := g.input(name).dropNulls(func(r record[K, V]) bool { return r.noValue })
	store := addStore(in.b, name, state.Layout{ID: "count-windows"}, keysOr(o, in.keys), valuesOr[A](o, nil))
	out := then(in.edge, "count-windows", func(t *task.Task, next func(record[K, A])) func(record[K, V]) {
		windows := store.open(t)
		var buf []byte
		// A value has the number of records since the last result as a varint, and then the aggregates of the open windows.
		return func(r record[K, V]) {
			key := windows.keys.encode(r.key)
			e, _ := windows.Get(key)
			seen, n := binary.Uvarint(e.Value)
			if n < 0 || seen >= uint64(slide) {
				task.Stop(fmt.Errorf("store %s was written with another slide; restore that, or reset the application", name))
			}
			open, position := fields{data: e.Value[n:]}, int(seen)+1
			buf = binary.AppendUvarint(buf[:0], uint64(position%slide))
			var result A
			for end := slide; end-size < position; end += slide {
				var aggregate A
				if len(open.data) > 0 {
					aggregate = windows.values.decode(open.sized())
					open.check(name)
				} else {
					aggregate = initial()
				}
				if aggregate = add(r.key, r.value, aggregate); end == position {
					result = aggregate
				} else {
					buf = appendSized(buf, windows.values.encode(aggregate))
				}
			}
			if len(buf) == 1 && position == slide {
				windows.Delete(key, r.time)
			} else {
				windows.Put(key, buf, r.time)
			}
			if position == slide {
				next(record[K, A]{key: r.key, value: result, time: r.time})
			}
		}
	})
	return windowResults(in, out, store)
}

// WindowUntil folds the values of each key into an aggregate until done returns true for it. Then it emits the aggregate with the
// time of that record, and starts again with the zero value. Queries see the open windows, which stay open at the end of the
// input. It ignores null values, and takes the options As, Keys, Values and Initial.
func WindowUntil[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A, done func(K, A) bool, opts ...Option) Stream[K, A] {
	o := parseOptions(g.stream.b, "WindowUntil", opts, "As", "Keys", "Values", "Initial")
	initial := initialOf[A](o)
	name := o.nameOr("window-until")
	in := g.input(name).dropNulls(func(r record[K, V]) bool { return r.noValue })
	store := addKeyValueStore(in.b, name, keysOr(o, in.keys), valuesOr[A](o, nil))
	out := then(in.edge, "window-until", func(t *task.Task, next func(record[K, A])) func(record[K, V]) {
		windows := store.open(t)
		return func(r record[K, V]) {
			key := windows.keys.encode(r.key)
			before := windows.get(key)
			if !before.found {
				before.value = initial()
			}

			aggregate := add(r.key, r.value, before.value)
			closed := done(r.key, aggregate)
			if windows.put(key, aggregate, closed, r.time); closed {
				next(record[K, A]{key: r.key, value: aggregate, time: r.time})
			}
		}
	})
	return windowResults(in, out, store)
}

func windowResults[K, V, A any](in Stream[K, V], out *edge[record[K, A]], store *typedStore[K, A]) Stream[K, A] {
	out.node.Stores = []*task.Store{store.Store}
	results := withValues(in, out)
	results.keys, results.values = store.keys, store.values
	return results
}
