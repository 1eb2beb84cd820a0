package streams

import (
	"fmt"
	"iter"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// Store is a key-value store for processors. Each task has its own partition of it, which is backed by a changelog topic and
// changes in the same transaction as the task's output.
type Store[K, V any] struct {
	_     [0]*Pair[K, V] // prevents conversions to other types
	store *typedStore
}

// NewStore adds a store to a topology. Pass it to Process with the option Stores. It takes the options Keys and Values.
func NewStore[K, V any](b *Builder, name string, opts ...Option) Store[K, V] {
	o := parseOptions(b, "NewStore", opts, "Keys", "Values")
	store := addKeyValueStore(b, name, keysOr(o, unsetSerde[K]()), valuesOr(o, unsetSerde[V]()))
	warnOfSlowRanges(b, name, store.keys)
	return Store[K, V]{store: store}
}

// Stores gives a processor access to each [Store], [WindowStore] and [SessionStore]. Processors that share a store run in the
// same task.
func Stores(stores ...interface{ declared() *task.Store }) Option {
	return Option{"Stores", func(o *options) {
		for _, s := range stores {
			o.stores = append(o.stores, s.declared())
			if timed, ok := s.(interface{ attachment() attachment }); ok {
				o.attachments = append(o.attachments, timed.attachment())
			}
		}
	}}
}

func (s Store[K, V]) declared() *task.Store { return s.store.Store }

// In returns the partition of the store that belongs to the task of a processor's [Context].
func (s Store[K, V]) In(c interface {
	operator() (*task.Task, *task.Node)
}) *KeyValues[K, V] {
	t, node := c.operator()
	if !slices.Contains(node.Stores, s.store.Store) {
		task.Stop(fmt.Errorf("%s uses store %s, which it was not given; pass it with the option Stores", node.Name, s.store.Name))
	}
	return &KeyValues[K, V]{task: t, store: newOpenStore(t, s.store)}
}

// KeyValues is a task's partition of a [Store]. Keys are ordered by their encoded bytes. If the store or a serde fails, its methods
// end the processing of the record, like an error of the processor.
type KeyValues[K, V any] struct {
	task  *task.Task
	store *openStore

	// The arguments of the current call, so that refs to them allocate nothing.
	key   K
	value V
}

// Get returns a copy of the value of a key, and whether the key exists.
func (kv *KeyValues[K, V]) Get(key K) (V, bool) {
	current := kv.store.get(kv.encode(key))
	return deref[V](current.value), current.found
}

// Put sets the value of a key.
func (kv *KeyValues[K, V]) Put(key K, value V) {
	kv.task.Touch()
	kv.value = value
	kv.store.put(kv.encode(key), &kv.value, false, kv.task.RecordTime())
}

// Delete deletes a key.
func (kv *KeyValues[K, V]) Delete(key K) {
	kv.task.Touch()
	kv.store.Delete(kv.encode(key), kv.task.RecordTime())
}

// All iterates over all keys. The loop may change the store, and does not see those changes.
func (kv *KeyValues[K, V]) All() iter.Seq2[K, V] {
	return derefAll[K, V](kv.store.scanner().scan(nil, nil))
}

// Range is All for the keys from first to last, both included. Times and numbers with the default serdes come in their own order,
// even where their bytes have another. Range then reads more keys than it returns, and sorts the result in memory; [serde.Time]
// and [serde.Ordered] avoid that.
func (kv *KeyValues[K, V]) Range(first, last K) iter.Seq2[K, V] {
	return derefAll[K, V](kv.store.scanner().between(&first, &last))
}

func (kv *KeyValues[K, V]) encode(key K) []byte {
	kv.key = key
	return kv.store.keys.encode(&kv.key)
}
