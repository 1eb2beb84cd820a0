package streams

import (
	"cmp"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// Stream is a sequence of events. Its operators return new streams, and several may follow the same one.
type Stream[K, V any] struct {
	*edge[record[K, V]]
	keys       serde.Serde[K] // nil for the default
	values     serde.Serde[V]
	rekeyed    bool // records may be in the wrong partition for their keys
	watermarks *task.Watermarks
	topics     *task.Node // the node of FromTopics, while the records are in the partitions of those topics; otherwise nil
}

// Filter keeps the records for which keep returns true.
func (s Stream[K, V]) Filter(keep func(K, V) bool) Stream[K, V] {
	return s.filter("filter", func(r record[K, V]) bool { return keep(r.key, r.value) })
}

// DropNullValues keeps the records that have a value.
func (s Stream[K, V]) DropNullValues() Stream[K, V] {
	return s.filter("filter", func(r record[K, V]) bool { return !r.noValue })
}

// Peek calls f for each record. What f does is not part of a transaction, so it may happen again after a failure.
func (s Stream[K, V]) Peek(f func(K, V)) Stream[K, V] {
	return s.filter("peek", func(r record[K, V]) bool {
		f(r.key, r.value)
		return true
	})
}

// Branch splits the stream. A record goes to the branch of the first predicate that matches. The result has one more stream, for
// the records that match none.
func (s Stream[K, V]) Branch(predicates ...func(K, V) bool) []Stream[K, V] {
	branches := make([]Stream[K, V], len(predicates)+1)
	for i := range branches {
		branches[i] = s
		branches[i].edge = newEdge[record[K, V]](s.b, "branch", s.node)
	}
	edges := make([]*edge[record[K, V]], len(branches)) // the caller may change the result
	for i, branch := range branches {
		edges[i] = branch.edge
	}
	s.children = append(s.children, func(t *task.Task) func(record[K, V]) {
		next := make([]func(record[K, V]), len(edges))
		for i, e := range edges {
			next[i] = e.open(t)
		}
		return func(r record[K, V]) {
			i := 0
			for i < len(predicates) && !predicates[i](r.key, r.value) {
				i++
			}
			next[i](r)
		}
	})
	return branches
}

// Merge returns the records of this stream and of others. Their order is kept within each stream.
func (s Stream[K, V]) Merge(others ...Stream[K, V]) Stream[K, V] {
	all := append([]Stream[K, V]{s}, others...)
	merged := s
	var parents []*task.Node
	for _, in := range all {
		parents = append(parents, in.node)
		merged.rekeyed, merged.watermarks = merged.rekeyed || in.rekeyed, cmp.Or(merged.watermarks, in.watermarks)
		merged.topics = cmp.Or(merged.topics, in.topics)
	}
	merged.edge = newEdge[record[K, V]](s.b, "merge", parents...)
	if merged.topics != nil {
		merged.topics = merged.node
	}
	for _, in := range all {
		connect(in.edge, merged.edge, func(_ *task.Task, next func(record[K, V])) func(record[K, V]) { return next })
	}
	return merged
}

// Map gives each record a new key and value. A null value stays null.
func Map[K, V, K2, V2 any](s Stream[K, V], f func(K, V) (K2, V2)) Stream[K2, V2] {
	return withKeys(s, then(s.edge, "map", func(_ *task.Task, next func(record[K2, V2])) func(record[K, V]) {
		return func(r record[K, V]) {
			out := record[K2, V2]{time: r.time, noValue: r.noValue}
			if out.key, out.value = f(r.key, r.value); r.noValue {
				out.value = *new(V2)
			}
			next(out)
		}
	}))
}

// MapValues gives each record a new value. A null value stays null, without a call of f.
func MapValues[K, V, V2 any](s Stream[K, V], f func(V) V2) Stream[K, V2] {
	return withValues(s, then(s.edge, "map-values", func(_ *task.Task, next func(record[K, V2])) func(record[K, V]) {
		return func(r record[K, V]) {
			out := record[K, V2]{key: r.key, time: r.time, noKey: r.noKey, noValue: r.noValue}
			if !r.noValue {
				out.value = f(r.value)
			}
			next(out)
		}
	}))
}

// SelectKey gives each record a new key.
func SelectKey[K, V, K2 any](s Stream[K, V], keyOf func(K, V) K2) Stream[K2, V] {
	out := withKeys(s, then(s.edge, "select-key", func(_ *task.Task, next func(record[K2, V])) func(record[K, V]) {
		return func(r record[K, V]) {
			next(record[K2, V]{key: keyOf(r.key, r.value), value: r.value, time: r.time, noValue: r.noValue})
		}
	}))
	out.values = s.values
	return out
}

// FlatMap replaces each record with any number of records. It drops a record with a null value.
func FlatMap[K, V, K2, V2 any](s Stream[K, V], f func(K, V) []Pair[K2, V2]) Stream[K2, V2] {
	return withKeys(s, then(s.edge, "flat-map", func(_ *task.Task, next func(record[K2, V2])) func(record[K, V]) {
		return func(r record[K, V]) {
			if r.noValue {
				return
			}
			for _, p := range f(r.key, r.value) {
				next(record[K2, V2]{key: p.Key, value: p.Value, time: r.time})
			}
		}
	}))
}

// FlatMapValues replaces each record with any number of records that have its key. It drops a record with a null value.
func FlatMapValues[K, V, V2 any](s Stream[K, V], f func(V) []V2) Stream[K, V2] {
	return withValues(s, then(s.edge, "flat-map-values", func(_ *task.Task, next func(record[K, V2])) func(record[K, V]) {
		return func(r record[K, V]) {
			if r.noValue {
				return
			}
			for _, v := range f(r.value) {
				next(record[K, V2]{key: r.key, value: v, time: r.time, noKey: r.noKey})
			}
		}
	}))
}

func (s Stream[K, V]) filter(kind string, keep func(record[K, V]) bool) Stream[K, V] {
	s.edge = then(s.edge, kind, func(_ *task.Task, next func(record[K, V])) func(record[K, V]) {
		return func(r record[K, V]) {
			if keep(r) {
				next(r)
			}
		}
	})
	return s
}

// dropNulls drops and counts the records that an operator with state ignores.
func (s Stream[K, V]) dropNulls(isNull func(record[K, V]) bool) Stream[K, V] {
	s.edge = then(s.edge, "drop-nulls", func(t *task.Task, next func(record[K, V])) func(record[K, V]) {
		return func(r record[K, V]) {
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
func withValues[K, V, V2 any](s Stream[K, V], out *edge[record[K, V2]]) Stream[K, V2] {
	return Stream[K, V2]{edge: out, keys: s.keys, rekeyed: s.rekeyed, watermarks: s.watermarks, topics: s.topics}
}

// withKeys returns the stream of an operator that may change the keys of s.
func withKeys[K, V, K2, V2 any](s Stream[K, V], out *edge[record[K2, V2]]) Stream[K2, V2] {
	return Stream[K2, V2]{edge: out, rekeyed: true, watermarks: s.watermarks}
}
