package streams

import (
	"cmp"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// GlobalTable is a table that each instance copies in full, so a stream can be joined with it by any key, without being
// repartitioned. The copy follows its topic on its own, regardless of the time of the stream.
type GlobalTable[K, V any] struct {
	b     *Builder
	store *typedStore[K, V]
}

// FromGlobalTable reads all partitions of a topic as a global table. It takes the options As, Keys and Values.
func FromGlobalTable[K, V any](b *Builder, topic string, opts ...Option) GlobalTable[K, V] {
	o := parseOptions(b, "FromGlobalTable", opts, "As", "Keys", "Values")
	b.graph().CheckName("topic", topic)
	store := addKeyValueStore(b, cmp.Or(o.name, topic+"-table"), keysOr[K](o, nil), valuesOr[V](o, nil))
	store.Global, store.GlobalTopic = true, topic
	checkExchanged(b, topic, jsonUse{decodes: true}, store.keys, store.values)
	return GlobalTable[K, V]{b, store}
}

// JoinGlobal joins each record of a stream with the value of keyOf's result in a global table. It drops records without a match,
// and those with a null value. A result has the key and the time of the record.
func JoinGlobal[K, V, GK, GV, R any](s Stream[K, V], g GlobalTable[GK, GV], keyOf func(K, V) GK, join func(K, V, GV) R) Stream[K, R] {
	return joinGlobal(s, g, keyOf, false, func(key K, value V, found timestamped[GV]) R { return join(key, value, found.value) })
}

// LeftJoinGlobal is JoinGlobal that passes nil for a record without a match.
func LeftJoinGlobal[K, V, GK, GV, R any](s Stream[K, V], g GlobalTable[GK, GV], keyOf func(K, V) GK, join func(K, V, *GV) R) Stream[K, R] {
	return joinGlobal(s, g, keyOf, true, func(key K, value V, found timestamped[GV]) R { return join(key, value, found.pointer()) })
}

func joinGlobal[K, V, GK, GV, R any](
	s Stream[K, V], g GlobalTable[GK, GV], keyOf func(K, V) GK, keepLeft bool, join func(K, V, timestamped[GV]) R,
) Stream[K, R] {
	if s.b != g.b {
		s.b.graph().Errorf("a join with global table %s combines streams of two builders", g.store.Name)
	}
	s = s.dropNulls(func(r record[K, V]) bool { return r.noValue })
	out := then(s.edge, "global-join", func(t *task.Task, next func(record[K, R])) func(record[K, V]) {
		topic, table := g.store.GlobalTopic, t.Env.DB.Committed(&g.store.Spec, 0)
		keys, values := newCodec(t, g.store.keys, serde.Key(topic)), newCodec(t, g.store.values, serde.Value(topic))
		return func(r record[K, V]) {
			var found timestamped[GV]
			if e, ok := table.Get(keys.encode(keyOf(r.key, r.value))); ok {
				found = timestamped[GV]{values.decode(e.Value), e.Timestamp, true}
			}
			if found.found || keepLeft {
				next(record[K, R]{key: r.key, value: join(r.key, r.value, found), time: r.time, noKey: r.noKey})
			}
		}
	})
	out.node.Stores = []*task.Store{g.store.Store}
	return withValues(s, out)
}
