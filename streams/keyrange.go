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
	first, last *K               // nil is no bound
	from, to    []byte           // encoded; to is excluded, and nil is no bound
	compare     func(a, b K) int // nil if the bytes decide
}

// newKeyRange returns a range for the keys of a serde. encode may reuse its result.
func newKeyRange[K any](keys serde.Serde[K], first, last *K, encode func(K) []byte) keyRange[K] {
	r := keyRange[K]{first: first, last: last}
	isJSON := jsonTypeOf(keys).of == reflect.TypeFor[K]()
	if from, isTime := any(first).(*time.Time); isJSON && isTime {
		r.compare = func(a, b K) int { return any(a).(time.Time).Compare(any(b).(time.Time)) }
		r.from, r.to = jsonDate(from, -1), jsonDate(any(last).(*time.Time), 2)
		return r
	}

	compare := numberOrder[K]()
	isKafkas := compare != nil && !isJSON && reflect.TypeOf(keys) == reflect.TypeOf(serde.For[K]())
	if compare != nil && isJSON || isKafkas && (first == nil || compare(*first, *new(K)) < 0) {
		r.compare = compare
		return r
	}

	if first != nil {
		r.from = slices.Clone(encode(*first))
	}
	if last != nil {
		r.to = append(slices.Clone(encode(*last)), 0)
	} else if isKafkas {
		r.to = []byte{0x80} // the negative numbers follow
	}
	return r
}

// contains reports whether a key between the bytes of the range belongs to it.
func (r keyRange[K]) contains(key K) bool {
	if r.compare == nil {
		return true
	}
	return (r.first == nil || r.compare(*r.first, key) <= 0) && (r.last == nil || r.compare(key, *r.last) <= 0)
}

// jsonDate returns how the JSON of a time begins that is some days after t, or nil for no bound. JSON has the date in the time's
// own zone, which is less than a day from UTC.
func jsonDate(t *time.Time, days int) []byte {
	if t == nil {
		return nil
	}

	date := t.UTC().AddDate(0, 0, days)
	if date.Year() < 0 || date.Year() > 9999 {
		return nil
	}
	return date.AppendFormat([]byte{'"'}, time.DateOnly)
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
			if r.contains(key) {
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
	case !key.isDefault || key.of != reflect.TypeFor[K]():
	case numberOrder[K]() != nil:
		b.graph().Warnf(
			"store %s keeps keys of type %[2]s as JSON, so they are not in numeric order, and Range reads all of them; use "+
				"Keys(serde.Ordered[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format",
			store, key.of)
	case key.of.Kind() == reflect.String:
		b.graph().Warnf(
			"store %s keeps keys of type %[2]s as JSON, whose quotes and escapes change their order, so Range may miss some; "+
				"use Keys(serde.Plain[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format",
			store, key.of)
	}
}
