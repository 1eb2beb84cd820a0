package streams

import (
	"cmp"

	"github.com/klamm/klamm/streams/internal/task"
)

// Stream is a sequence of events. Its operators return new streams, and several may follow the same one.
type Stream[K, V any] struct {
	_    [0]*Pair[K, V] // prevents conversions to other types
	core *stream
}

// stream is a Stream without its types. It is passed by value, because the one in a Stream must not change.
type stream struct {
	*edge[record]
	keys       *refSerde
	values     *refSerde
	rekeyed    bool // records may be in the wrong partition for their keys
	watermarks *task.Watermarks
	topics     *task.Node // the node of FromTopics, while the records are in the partitions of those topics; otherwise nil
}

// Filter keeps the records for which keep returns true.
func (s Stream[K, V]) Filter(keep func(K, V) bool) Stream[K, V] {
	adapted := func(key, value ref) bool { return keep(deref[K](key), deref[V](value)) }
	return Stream[K, V]{core: s.core.filter("filter", adapted)}
}

// DropNullValues keeps the records that have a value.
func (s Stream[K, V]) DropNullValues() Stream[K, V] {
	return Stream[K, V]{core: s.core.dropNullValues()}
}

// Peek calls f for each record. What f does is not part of a transaction, so it may happen again after a failure.
func (s Stream[K, V]) Peek(f func(K, V)) Stream[K, V] {
	return Stream[K, V]{core: s.core.filter("peek", func(key, value ref) bool {
		f(deref[K](key), deref[V](value))
		return true
	})}
}

// Branch splits the stream. A record goes to the branch of the first predicate that matches. The result has one more stream, for
// the records that match none.
func (s Stream[K, V]) Branch(predicates ...func(K, V) bool) []Stream[K, V] {
	matches := func(i int, key, value ref) bool { return predicates[i](deref[K](key), deref[V](value)) }

	branches := make([]Stream[K, V], len(predicates)+1)
	for i, branch := range s.core.branch(len(predicates), matches) {
		branches[i].core = branch
	}
	return branches
}

func (s stream) branch(predicates int, matches func(i int, key, value ref) bool) []*stream {
	branches := make([]*stream, predicates+1)
	for i := range branches {
		branches[i] = new(s)
		branches[i].edge = newEdge[record](s.b, "branch", s.node)
	}

	s.children = append(s.children, func(t *task.Task) func(record) {
		next := make([]func(record), len(branches))
		for i, branch := range branches {
			next[i] = branch.open(t)
		}
		return func(r record) {
			i := 0
			for i < predicates && !matches(i, r.key, r.value) {
				i++
			}
			next[i](r)
		}
	})
	return branches
}

// Merge returns the records of this stream and of others. Their order is kept within each stream.
func (s Stream[K, V]) Merge(others ...Stream[K, V]) Stream[K, V] {
	all := []*stream{s.core}
	for _, other := range others {
		all = append(all, other.core)
	}
	return Stream[K, V]{core: mergeStreams(all)}
}

func mergeStreams(all []*stream) *stream {
	merged := new(*all[0])
	var parents []*task.Node
	for _, in := range all {
		parents = append(parents, in.node)
		merged.rekeyed, merged.watermarks = merged.rekeyed || in.rekeyed, cmp.Or(merged.watermarks, in.watermarks)
		merged.topics = cmp.Or(merged.topics, in.topics)
	}
	merged.edge = newEdge[record](merged.b, "merge", parents...)
	if merged.topics != nil {
		merged.topics = merged.node
	}
	for _, in := range all {
		connect(in.edge, merged.edge, func(_ *task.Task, next func(record)) func(record) { return next })
	}
	return merged
}

// Map gives each record a new key and value. A null value stays null.
func Map[K, V, K2, V2 any](s Stream[K, V], f func(K, V) (K2, V2)) Stream[K2, V2] {
	return Stream[K2, V2]{core: s.core.mapPairs(pairMapperOf(f), unsetSerde[K2](), unsetSerde[V2]())}
}

func (s stream) mapPairs(f pairMapper, keys, values *refSerde) *stream {
	return s.withKeys(keys, values, then(s.edge, "map", func(_ *task.Task, next func(record)) func(record) {
		var key, value slot
		return func(r record) {
			out := record{time: r.time, noValue: r.noValue}
			out.key, out.value = f(&key, &value, r.key, r.value)
			if r.noValue {
				out.value = nil
			}
			next(out)
		}
	}))
}

// MapValues gives each record a new value. A null value stays null, without a call of f.
func MapValues[K, V, V2 any](s Stream[K, V], f func(V) V2) Stream[K, V2] {
	adapted := func(out *slot, value ref) ref { return fill(out, f(deref[V](value))) }
	return Stream[K, V2]{core: s.core.mapValues(adapted, unsetSerde[V2]())}
}

func (s stream) mapValues(f func(out *slot, value ref) ref, values *refSerde) *stream {
	return s.withValues(values, then(s.edge, "map-values", func(_ *task.Task, next func(record)) func(record) {
		var value slot
		return func(r record) {
			out := record{key: r.key, time: r.time, noKey: r.noKey, noValue: r.noValue}
			if !r.noValue {
				out.value = f(&value, r.value)
			}
			next(out)
		}
	}))
}

// SelectKey gives each record a new key.
func SelectKey[K, V, K2 any](s Stream[K, V], keyOf func(K, V) K2) Stream[K2, V] {
	return Stream[K2, V]{core: s.core.selectKey(mapperOf(keyOf), unsetSerde[K2]())}
}

func (s stream) selectKey(keyOf mapper, keys *refSerde) *stream {
	return s.withKeys(keys, s.values, then(s.edge, "select-key", func(_ *task.Task, next func(record)) func(record) {
		var key slot
		return func(r record) {
			next(record{key: keyOf(&key, r.key, r.value), value: r.value, time: r.time, noValue: r.noValue})
		}
	}))
}

// FlatMap replaces each record with any number of records. It drops a record with a null value.
func FlatMap[K, V, K2, V2 any](s Stream[K, V], f func(K, V) []Pair[K2, V2]) Stream[K2, V2] {
	out := s.core.flatMap("flat-map", func(key, value *slot, r record, next func(record)) {
		for _, p := range f(deref[K](r.key), deref[V](r.value)) {
			next(record{key: fill(key, p.Key), value: fill(value, p.Value), time: r.time})
		}
	})
	return Stream[K2, V2]{core: s.core.withKeys(unsetSerde[K2](), unsetSerde[V2](), out)}
}

// FlatMapValues replaces each record with any number of records that have its key. It drops a record with a null value.
func FlatMapValues[K, V, V2 any](s Stream[K, V], f func(V) []V2) Stream[K, V2] {
	out := s.core.flatMap("flat-map-values", func(_, value *slot, r record, next func(record)) {
		for _, v := range f(deref[V](r.value)) {
			next(record{key: r.key, value: fill(value, v), time: r.time, noKey: r.noKey})
		}
	})
	return Stream[K, V2]{core: s.core.withValues(unsetSerde[V2](), out)}
}

// flatMap adds an operator that calls expand for each record with a value, and lends it slots for its results.
func (s stream) flatMap(kind string, expand func(key, value *slot, r record, next func(record))) *edge[record] {
	return then(s.edge, kind, func(_ *task.Task, next func(record)) func(record) {
		var key, value slot
		return func(r record) {
			if !r.noValue {
				expand(&key, &value, r, next)
			}
		}
	})
}

func (s stream) filter(kind string, keep predicate) *stream {
	s.edge = then(s.edge, kind, func(_ *task.Task, next func(record)) func(record) {
		return func(r record) {
			if keep(r.key, r.value) {
				next(r)
			}
		}
	})
	return &s
}

func (s stream) dropNullValues() *stream {
	s.edge = then(s.edge, "filter", func(_ *task.Task, next func(record)) func(record) {
		return func(r record) {
			if !r.noValue {
				next(r)
			}
		}
	})
	return &s
}

// dropNulls drops and counts the records that an operator with state ignores.
func (s stream) dropNulls(isNull func(record) bool) stream {
	s.edge = then(s.edge, "drop-nulls", func(t *task.Task, next func(record)) func(record) {
		return func(r record) {
			if isNull(r) {
				t.Env.OnDrop(droppedNull)
				return
			}
			next(r)
		}
	})
	return s
}

// withValues returns the stream of an operator that keeps the keys of s.
func (s stream) withValues(values *refSerde, out *edge[record]) *stream {
	s.edge, s.values = out, values
	return &s
}

// withKeys returns the stream of an operator that may change the keys of s.
func (s stream) withKeys(keys, values *refSerde, out *edge[record]) *stream {
	return &stream{edge: out, keys: keys, values: values, rekeyed: true, watermarks: s.watermarks}
}
