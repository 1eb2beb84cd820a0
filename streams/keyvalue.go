package streams

import (
	"context"
	"iter"
	"slices"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// typedStore is a store of a topology with its serdes.
type typedStore[K, V any] struct {
	*task.Store
	keys     serde.Serde[K]
	values   serde.Serde[V]
	windowed bool // its rows have windows
}

// addStore adds a store with a layout. The serdes may be nil.
func addStore[K, V any](b *Builder, name string, layout state.Layout, keys serde.Serde[K], values serde.Serde[V]) *typedStore[K, V] {
	store := b.graph().AddStore(&task.Store{Spec: state.Spec{Name: name, Layout: layout}, Format: layout.ID})
	s := &typedStore[K, V]{Store: store, keys: orDefault(b, keys), values: orDefault(b, values)}
	store.Typed = s
	checkStored(b, name, s.keys, s.values)
	return s
}

// keyValueFormat is the format of plain and of versioned tables, whose changelogs are alike.
const keyValueFormat = "values by key"

// addKeyValueStore adds a store with one value for each key.
func addKeyValueStore[K, V any](b *Builder, name string, keys serde.Serde[K], values serde.Serde[V]) *typedStore[K, V] {
	s := addStore(b, name, state.Layout{ID: "key-value"}, keys, values)
	s.Query, s.Format = s.withTextKeys(s.queryKeyValues), keyValueFormat
	return s
}

// openStore is a task's partition of a store.
type openStore[K, V any] struct {
	*state.Store
	keys   *codec[K]
	values *codec[V]
}

// open returns the task's partition, with codecs of its own.
func (s *typedStore[K, V]) open(t *task.Task) *openStore[K, V] {
	topic := t.Env.Topology.Changelog(s.Store)
	return &openStore[K, V]{t.Store(s.Store), newCodec(t, s.keys, serde.Key(topic)), newCodec(t, s.values, serde.Value(topic))}
}

// timestamped is a value with its time, or nothing.
type timestamped[V any] struct {
	value V
	time  int64
	found bool
}

// pointer returns the value as joins pass a side that may be absent.
func (t timestamped[V]) pointer() *V {
	if !t.found {
		return nil
	}
	return new(t.value)
}

// get returns the value of an encoded key.
func (s *openStore[K, V]) get(key []byte) timestamped[V] {
	e, ok := s.Get(key)
	if !ok {
		return timestamped[V]{}
	}
	return timestamped[V]{s.values.decode(e.Value), e.Timestamp, true}
}

// put sets an encoded key, or deletes it if null is set.
func (s *openStore[K, V]) put(key []byte, value V, null bool, time int64) {
	if null {
		s.Delete(key, time)
	} else {
		s.Put(key, s.values.encode(value), time)
	}
}

// lookup returns a function that reads a key-value store.
func (s *typedStore[K, V]) lookup(t *task.Task) func(K) timestamped[V] {
	store := s.open(t)
	return func(key K) timestamped[V] { return store.get(store.keys.encode(key)) }
}

// queryKeyValues implements task.QueryFunc for a key-value store.
func (s *typedStore[K, V]) queryKeyValues(ctx context.Context, topic string, r state.Reader, q task.Query) iter.Seq2[task.Row, error] {
	return func(yield func(task.Row, error) bool) {
		for e := range r.Scan(q.Start(q.FromBytes), q.ToBytes) {
			if row, err := s.row(ctx, topic, e.Key, e); !yield(row, err) || err != nil {
				return
			}
		}
	}
}

// row decodes a local entry. key is the part of its key that the serde wrote.
func (s *typedStore[K, V]) row(ctx context.Context, topic string, key []byte, e state.Entry) (row task.Row, err error) {
	row = task.Row{Timestamp: e.Timestamp, Order: slices.Clone(e.Key)}
	if row.Key, err = s.keys.Decode(ctx, serde.Key(topic), key); err != nil {
		return row, err
	}
	row.Value, err = s.values.Decode(ctx, serde.Value(topic), e.Value)
	return row, err
}
