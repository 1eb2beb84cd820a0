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
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *tableReader
}

type tableReader struct {
	lookup  func(ref) timestamped
	entries *keyValueScanner // nil if the table has no key-value store of its own
	key     slot
}

// In returns the partition of the table that belongs to the task of a processor's [Context]. The processor needs the option
// Tables.
func (tb Table[K, V]) In(c ProcessorContext) *TableReader[K, V] {
	return &TableReader[K, V]{core: tb.core.in(c)}
}

//go:noinline
func (tb *table) in(c ProcessorContext) *tableReader {
	return c.attached(tb.edge, "table "+tb.node.Name, "Tables").(*tableReader)
}

// In returns the whole table for a processor's [Context]. The processor needs the option Tables.
func (g GlobalTable[K, V]) In(c ProcessorContext) *TableReader[K, V] {
	return &TableReader[K, V]{core: g.core.in(c)}
}

//go:noinline
func (g *globalTable) in(c ProcessorContext) *tableReader {
	return c.attached(g.store, "global table "+g.store.Name, "Tables").(*tableReader)
}

// Get returns a copy of the current value of a key, and whether the key exists.
func (r *TableReader[K, V]) Get(key K) (V, bool) {
	current := r.core.lookup(fill(&r.core.key, key))
	return deref[V](current.value), current.found
}

// All iterates over all keys, in the order of their encoded bytes. It stops the application unless the table has one stored value
// for each key. For a table that is computed, windowed or versioned, read the result of Materialize.
func (r *TableReader[K, V]) All() iter.Seq2[K, V] {
	return derefAll[K, V](r.core.scanner().scan(nil, nil))
}

// Range is All for the keys from first to last, as in [KeyValues.Range].
func (r *TableReader[K, V]) Range(first, last K) iter.Seq2[K, V] {
	return derefAll[K, V](r.core.scanner().between(&first, &last))
}

//go:noinline
func (r *tableReader) scanner() *keyValueScanner {
	if r.entries == nil {
		task.Stop(errors.New("a processor iterates over a table that is computed, windowed or versioned; read the result " +
			"of Materialize"))
	}
	return r.entries
}

func (tb Table[K, V]) attachment() attachment { return tb.core.attachment() }

//go:noinline
func (tb *table) attachment() attachment {
	open := func(t *task.Task, _ *task.Node) any {
		r := &tableReader{lookup: tb.lookup(t)}
		if tb.keyValues != nil {
			r.entries = newOpenStore(t, tb.keyValues).scanner()
		}
		return r
	}
	return attachment{key: tb.edge, b: tb.b, table: tb.node, stores: tb.stores, open: open}
}

func (g GlobalTable[K, V]) attachment() attachment { return g.core.attachment() }

//go:noinline
func (g *globalTable) attachment() attachment {
	open := func(t *task.Task, _ *task.Node) any {
		topic, table := g.store.GlobalTopic, t.Env.Storage.Committed(g.store.Store, 0)
		keys, values := newCodec(t, g.store.keys, serde.Key(topic)), newCodec(t, g.store.values, serde.Value(topic))
		lookup := func(key ref) timestamped {
			if e, ok := table.Get(keys.encode(key)); ok {
				return timestamped{values.decode(e.Value), e.Timestamp, true}
			}
			return timestamped{}
		}
		return &tableReader{lookup: lookup, entries: &keyValueScanner{table, keys, values}}
	}
	return attachment{key: g.store, b: g.b, stores: []*task.Store{g.store.Store}, open: open}
}

// keyValueScanner iterates over a key-value store.
type keyValueScanner struct {
	reader state.Reader
	keys   *codec
	values *codec
}

func (s *openStore) scanner() *keyValueScanner {
	return &keyValueScanner{s.Store, s.keys, s.values}
}

func (s *keyValueScanner) between(first, last ref) iter.Seq2[ref, ref] {
	r := newKeyRange(s.keys.serde, first, last, s.keys.encode)
	return within(r, s.scan(r.from, r.to))
}

//go:noinline
func (s *keyValueScanner) scan(from, to []byte) iter.Seq2[ref, ref] {
	return func(yield func(ref, ref) bool) {
		for e := range s.reader.Scan(from, to) {
			if !yield(s.keys.decode(e.Key), s.values.decode(e.Value)) {
				return
			}
		}
	}
}
