package streams

import (
	"errors"
	"iter"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// ReadableTable is a [Table] or a [GlobalTable].
type ReadableTable interface{ attachment() attachment }

// Tables lets a processor read tables and global tables, through their method In. As in a join, the processor sees the task's
// partition of a [Table], so its stream needs the same number of partitions and the same partitioner.
func Tables(tables ...ReadableTable) Option {
	return Option{"Tables", func(o *options) {
		for _, table := range tables {
			o.attachments = append(o.attachments, table.attachment())
		}
	}}
}

// TableReader reads a table for a processor. If the store or a serde fails, its methods end the processing of the record, like an
// error of the processor.
type TableReader[K, V any] struct {
	lookup  func(K) timestamped[V]
	entries *keyValueScanner[K, V] // nil if the table has no key-value store of its own
}

// In returns the partition of the table that belongs to the task of a processor's [Context]. The processor needs the option
// Tables.
func (tb Table[K, V]) In(c ProcessorContext) *TableReader[K, V] {
	return c.attached(tb.edge, "table "+tb.node.Name, "Tables").(*TableReader[K, V])
}

// In returns the whole table for a processor's [Context]. The processor needs the option Tables.
func (g GlobalTable[K, V]) In(c ProcessorContext) *TableReader[K, V] {
	return c.attached(g.store, "global table "+g.store.Name, "Tables").(*TableReader[K, V])
}

// Get returns a copy of the current value of a key, and whether the key exists.
func (r *TableReader[K, V]) Get(key K) (V, bool) {
	current := r.lookup(key)
	return current.value, current.found
}

// All iterates over all keys, in the order of their encoded bytes. It stops the application unless the table has one stored value
// for each key. For a table that is computed, windowed or versioned, read the result of Materialize.
func (r *TableReader[K, V]) All() iter.Seq2[K, V] { return r.scanner().scan(nil, nil) }

// Range is All for the keys from first to last, as in [KeyValues.Range].
func (r *TableReader[K, V]) Range(first, last K) iter.Seq2[K, V] {
	return r.scanner().between(first, last)
}

func (r *TableReader[K, V]) scanner() *keyValueScanner[K, V] {
	if r.entries == nil {
		task.Stop(errors.New("a processor iterates over a table that is computed, windowed or versioned; read the result " +
			"of Materialize"))
	}
	return r.entries
}

func (tb Table[K, V]) attachment() attachment {
	open := func(t *task.Task, _ *task.Node) any {
		r := &TableReader[K, V]{lookup: tb.lookup(t)}
		if tb.keyValues != nil {
			r.entries = tb.keyValues.open(t).scanner()
		}
		return r
	}
	return attachment{key: tb.edge, b: tb.b, table: tb.node, stores: tb.stores, open: open}
}

func (g GlobalTable[K, V]) attachment() attachment {
	open := func(t *task.Task, _ *task.Node) any {
		topic, table := g.store.GlobalTopic, t.Env.DB.Committed(&g.store.Spec, 0)
		keys, values := newCodec(t, g.store.keys, serde.Key(topic)), newCodec(t, g.store.values, serde.Value(topic))
		lookup := func(key K) timestamped[V] {
			if e, ok := table.Get(keys.encode(key)); ok {
				return timestamped[V]{values.decode(e.Value), e.Timestamp, true}
			}
			return timestamped[V]{}
		}
		return &TableReader[K, V]{lookup, &keyValueScanner[K, V]{table, keys, values}}
	}
	return attachment{key: g.store, b: g.b, stores: []*task.Store{g.store.Store}, open: open}
}

// keyValueScanner iterates over a key-value store.
type keyValueScanner[K, V any] struct {
	reader state.Reader
	keys   *codec[K]
	values *codec[V]
}

func (s *openStore[K, V]) scanner() *keyValueScanner[K, V] {
	return &keyValueScanner[K, V]{s.Store, s.keys, s.values}
}

func (s *keyValueScanner[K, V]) between(first, last K) iter.Seq2[K, V] {
	r := newKeyRange(s.keys.serde, &first, &last, s.keys.encode)
	return within(r, s.scan(r.from, r.to))
}

func (s *keyValueScanner[K, V]) scan(from, to []byte) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		for e := range s.reader.Scan(from, to) {
			if !yield(s.keys.decode(e.Key), s.values.decode(e.Value)) {
				return
			}
		}
	}
}
