package streams

import (
	"cmp"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// GlobalTable is a table that each instance copies in full, so a stream can be joined with it by any key, without being
// repartitioned. The copy follows its topic on its own, regardless of the time of the stream.
type GlobalTable[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *globalTable
}

type globalTable struct {
	b     *Builder
	store *typedStore
}

// FromGlobalTable reads all partitions of a topic as a global table. It takes the options As, Keys and Values.
func FromGlobalTable[K, V any](b *Builder, topic string, opts ...Option) GlobalTable[K, V] {
	return GlobalTable[K, V]{core: fromGlobalTable(b, topic, unsetSerde[K](), unsetSerde[V](), opts)}
}

func fromGlobalTable(b *Builder, topic string, keys, values *refSerde, opts []Option) *globalTable {
	o := parseOptions(b, "FromGlobalTable", opts, "As", "Keys", "Values")
	b.graph().CheckName("topic", topic)
	store := addKeyValueStore(b, cmp.Or(o.name, topic+"-table"), keysOr(o, keys), valuesOr(o, values))
	store.Global, store.GlobalTopic = true, topic
	checkExchanged(b, topic, jsonUse{decodes: true}, store.keys, store.values)
	return &globalTable{b, store}
}

// JoinGlobal joins each record of a stream with the value of keyOf's result in a global table. It drops records without a match,
// and those with a null value. A result has the key and the time of the record.
func JoinGlobal[K, V, GK, GV, R any](s Stream[K, V], g GlobalTable[GK, GV], keyOf func(K, V) GK, join func(K, V, GV) R) Stream[K, R] {
	return Stream[K, R]{core: s.core.joinGlobal(g.core, mapperOf(keyOf), innerJoining(join))}
}

// LeftJoinGlobal is JoinGlobal that passes nil for a record without a match.
func LeftJoinGlobal[K, V, GK, GV, R any](s Stream[K, V], g GlobalTable[GK, GV], keyOf func(K, V) GK, join func(K, V, *GV) R) Stream[K, R] {
	return Stream[K, R]{core: s.core.joinGlobal(g.core, mapperOf(keyOf), leftJoining(join))}
}

func (s stream) joinGlobal(g *globalTable, keyOf mapper, how joining) *stream {
	if s.b != g.b {
		s.b.graph().Errorf("a join with global table %s combines streams of two builders", g.store.Name)
	}
	s = s.dropNulls(func(r record) bool { return r.noValue })
	out := then(s.edge, "global-join", func(t *task.Task, next func(record)) func(record) {
		var key, result slot
		topic, table := g.store.GlobalTopic, t.Env.Storage.Committed(g.store.Store, 0)
		keys, values := newCodec(t, g.store.keys, serde.Key(topic)), newCodec(t, g.store.values, serde.Value(topic))
		return func(r record) {
			var found ref
			if e, ok := table.Get(keys.encode(keyOf(&key, r.key, r.value))); ok {
				found = values.decode(e.Value)
			}
			if found != nil || how.kind.keepLeft {
				value := how.join(&result, r.key, r.value, found)
				next(record{key: r.key, value: value, time: r.time, noKey: r.noKey})
			}
		}
	})
	out.node.Stores = []*task.Store{g.store.Store}
	return s.withValues(how.values, out)
}
