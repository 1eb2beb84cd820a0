package streams

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
	"time"

	"github.com/klamm/klamm/serde"
)

// keyRange is the keys from first to last. The default serdes do not keep the order of times and of all numbers, so the range of
// bytes that holds such keys also holds others, and has them in another order.
type keyRange[K any] struct {
	first, last K
	from, to    []byte           // encoded; to is excluded, and nil is no bound
	compare     func(a, b K) int // nil if the bytes decide
}

// newKeyRange returns a range for the keys of a serde. encode may reuse its result.
func newKeyRange[K any](keys serde.Serde[K], first, last K, encode func(K) []byte) keyRange[K] {
	r := keyRange[K]{first: first, last: last}
	isJSON := jsonTypeOf(keys).Type == reflect.TypeFor[K]()
	isKafkas := !isJSON && reflect.TypeOf(keys) == reflect.TypeOf(serde.For[K]())
	compare := numberOrder[K]()

	switch from, isTime := any(first).(time.Time); {
	case isJSON && isTime:
		r.compare = func(a, b K) int { return any(a).(time.Time).Compare(any(b).(time.Time)) }
		r.from, r.to = jsonTimeBounds(from, any(last).(time.Time))
	case compare != nil && (isJSON || isKafkas && compare(first, *new(K)) < 0):
		r.compare = compare
	default:
		r.from = slices.Clone(encode(first))
		r.to = append(slices.Clone(encode(last)), 0)
	}
	return r
}

// jsonTimeBounds returns the bytes between which the JSON of a range of times is. It starts with the date in the time's own zone,
// which is less than a day from UTC.
func jsonTimeBounds(first, last time.Time) (from, to []byte) {
	first, last = first.UTC().AddDate(0, 0, -1), last.UTC().AddDate(0, 0, 2)
	if first.Year() >= 0 && first.Year() <= 9999 {
		from = first.AppendFormat([]byte{'"'}, time.DateOnly)
	}
	if last.Year() >= 0 && last.Year() <= 9999 {
		to = last.AppendFormat([]byte{'"'}, time.DateOnly)
	}
	return from, to
}

// numberOrder returns the order of a type of numbers, or nil for another type.
func numberOrder[K any]() func(a, b K) int {
	switch zero := reflect.Zero(reflect.TypeFor[K]()); {
	case zero.CanInt():
		return func(a, b K) int { return cmp.Compare(reflect.ValueOf(a).Int(), reflect.ValueOf(b).Int()) }
	case zero.CanUint():
		return func(a, b K) int { return cmp.Compare(reflect.ValueOf(a).Uint(), reflect.ValueOf(b).Uint()) }
	case zero.CanFloat():
		return func(a, b K) int { return cmp.Compare(reflect.ValueOf(a).Float(), reflect.ValueOf(b).Float()) }
	}
	return nil
}

// within returns the entries of a range in its order. scan has the entries between its bytes.
func within[K, V any](r keyRange[K], scan iter.Seq2[K, V]) iter.Seq2[K, V] {
	if r.compare == nil {
		return scan
	}

	return func(yield func(K, V) bool) {
		var found []Pair[K, V]
		for key, value := range scan {
			if r.compare(r.first, key) <= 0 && r.compare(key, r.last) <= 0 {
				found = append(found, Pair[K, V]{key, value})
			}
		}

		slices.SortStableFunc(found, func(a, b Pair[K, V]) int { return r.compare(a.Key, b.Key) })
		for _, p := range found {
			if !yield(p.Key, p.Value) {
				return
			}
		}
	}
}

// warnOfSlowRanges warns about keys whose default serde does not keep their order. checkStored covers times.
func warnOfSlowRanges[K any](b *Builder, store string, keys serde.Serde[K]) {
	key := jsonTypeOf(keys)
	switch {
	case !key.isDefault || key.Type != reflect.TypeFor[K]():
	case numberOrder[K]() != nil:
		b.graph().Warnf("store %s keeps keys of type %[2]s as JSON, so they are not in numeric order, and Range reads all of them; "+
			"use Keys(serde.Ordered[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format", store, key.Type)
	case key.Kind() == reflect.String:
		b.graph().Warnf("store %s keeps keys of type %[2]s as JSON, whose quotes and escapes change their order, so Range may miss "+
			"some; use Keys(serde.Plain[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format", store, key.Type)
	}
}
