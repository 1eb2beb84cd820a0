package streams

import "github.com/klamm/klamm/streams/internal/task"

// TryFilter is Filter with a function that can fail. An error counts like an unreadable record: see [Config.SkipBadRecords].
func (s Stream[K, V]) TryFilter(keep func(K, V) (bool, error)) Stream[K, V] {
	return Stream[K, V]{core: s.core.filter("filter", func(key, value ref) bool {
		kept, err := keep(deref[K](key), deref[V](value))
		failOn(err)
		return kept
	})}
}

// TryPeek is Peek with a function that can fail, as in [Stream.TryFilter].
func (s Stream[K, V]) TryPeek(f func(K, V) error) Stream[K, V] {
	return Stream[K, V]{core: s.core.filter("peek", func(key, value ref) bool {
		failOn(f(deref[K](key), deref[V](value)))
		return true
	})}
}

// TryMap is [Map] with a function that can fail, as in [Stream.TryFilter].
func TryMap[K, V, K2, V2 any](s Stream[K, V], f func(K, V) (K2, V2, error)) Stream[K2, V2] {
	return Map(s, func(key K, value V) (K2, V2) {
		newKey, newValue, err := f(key, value)
		failOn(err)
		return newKey, newValue
	})
}

// TryMapValues is [MapValues] with a function that can fail, as in [Stream.TryFilter].
func TryMapValues[K, V, V2 any](s Stream[K, V], f func(V) (V2, error)) Stream[K, V2] {
	return MapValues(s, try1(f))
}

// TryFlatMap is [FlatMap] with a function that can fail, as in [Stream.TryFilter].
func TryFlatMap[K, V, K2, V2 any](s Stream[K, V], f func(K, V) ([]Pair[K2, V2], error)) Stream[K2, V2] {
	return FlatMap(s, Try2(f))
}

// TryFlatMapValues is [FlatMapValues] with a function that can fail, as in [Stream.TryFilter].
func TryFlatMapValues[K, V, V2 any](s Stream[K, V], f func(V) ([]V2, error)) Stream[K, V2] {
	return FlatMapValues(s, try1(f))
}

// Try2 adapts a function that can fail for any operator that takes a function of two arguments, such as GroupBy, Reduce, MapTable
// or the option Timestamps. An error counts like an unreadable record: see [Config.SkipBadRecords]. Only an operator may call the
// result.
func Try2[A, B, R any](f func(A, B) (R, error)) func(A, B) R {
	return func(a A, b B) R {
		result, err := f(a, b)
		failOn(err)
		return result
	}
}

// Try3 is [Try2] for a function of three arguments, as aggregations and joins take. After an error, an aggregate is not stored.
//
//	totals := streams.Aggregate(orders, streams.Try3(addOrder))
func Try3[A, B, C, R any](f func(A, B, C) (R, error)) func(A, B, C) R {
	return func(a A, b B, c C) R {
		result, err := f(a, b, c)
		failOn(err)
		return result
	}
}

func try1[A, R any](f func(A) (R, error)) func(A) R {
	return func(a A) R {
		result, err := f(a)
		failOn(err)
		return result
	}
}

func failOn(err error) {
	if err != nil {
		task.Fail(err)
	}
}
