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
type typedStore struct {
	*task.Store
	keys     *refSerde
	values   *refSerde
	windowed bool // its rows have windows
}

// addStore adds a store with a layout. The serdes may be unset.
func addStore(b *Builder, name string, layout state.Layout, keys, values *refSerde) *typedStore {
	store := b.graph().AddStore(&task.Store{Spec: state.Spec{Name: name, Layout: layout}, Format: layout.ID})
	s := &typedStore{Store: store, keys: orDefault(b, keys), values: orDefault(b, values)}
	store.Typed = s
	checkStored(b, name, s.keys, s.values)
	return s
}

// keyValueFormat is the format of plain and of versioned tables, whose changelogs are alike.
const keyValueFormat = "values by key"

// addKeyValueStore adds a store with one value for each key.
func addKeyValueStore(b *Builder, name string, keys, values *refSerde) *typedStore {
	s := addStore(b, name, state.Layout{ID: "key-value"}, keys, values)
	s.Query, s.Format = s.withTextKeys(s.queryKeyValues), keyValueFormat
	return s
}

// openStore is a task's partition of a store.
type openStore struct {
	*state.Store
	keys   *codec
	values *codec
	old    slot // for the old value of a change
}

// newOpenStore returns the task's partition, with codecs of its own. It is not a method of typedStore, which would then
// reach Pebble's types; see task.OpaqueStorage.
func newOpenStore(t *task.Task, s *typedStore) *openStore {
	topic := t.Env.Topology.Changelog(s.Store)
	return &openStore{
		Store:  task.StoreOf(t, s.Store),
		keys:   newCodec(t, s.keys, serde.Key(topic)),
		values: newCodec(t, s.values, serde.Value(topic)),
	}
}

// timestamped is a value with its time, or nothing.
type timestamped struct {
	value ref
	time  int64
	found bool
}

// orNil returns the value as joins pass a side that may be absent.
func (t timestamped) orNil() ref {
	if !t.found {
		return nil
	}
	return t.value
}

// get returns the value of an encoded key. It is valid until the next value is decoded.
func (s *openStore) get(key []byte) timestamped {
	e, ok := s.Get(key)
	if !ok {
		return timestamped{}
	}
	return timestamped{s.values.decode(e.Value), e.Timestamp, true}
}

// put sets an encoded key, or deletes it if null is set.
func (s *openStore) put(key []byte, value ref, null bool, time int64) {
	if null {
		s.Delete(key, time)
	} else {
		s.Put(key, s.values.encode(value), time)
	}
}

// lookup returns a function that reads a key-value store.
func (s *typedStore) lookup(t *task.Task) func(ref) timestamped {
	store := newOpenStore(t, s)
	return func(key ref) timestamped { return store.get(store.keys.encode(key)) }
}

// queryKeyValues implements task.QueryFunc for a key-value store.
func (s *typedStore) queryKeyValues(ctx context.Context, topic string, r state.Reader, q task.Query) iter.Seq2[task.Row, error] {
	return func(yield func(task.Row, error) bool) {
		for e := range r.Scan(q.Start(q.FromBytes), q.ToBytes) {
			if row, err := s.row(ctx, topic, e.Key, e); !yield(row, err) || err != nil {
				return
			}
		}
	}
}

// row decodes a local entry. key is the part of its key that the serde wrote.
func (s *typedStore) row(ctx context.Context, topic string, key []byte, e state.Entry) (row task.Row, err error) {
	row = task.Row{Timestamp: e.Timestamp, Order: slices.Clone(e.Key)}
	decoded, err := s.keys.decodeNew(ctx, serde.Key(topic), key)
	row.Key = valueAt(decoded)
	if err != nil {
		return row, err
	}

	decoded, err = s.values.decodeNew(ctx, serde.Value(topic), e.Value)
	row.Value = valueAt(decoded)
	return row, err
}
