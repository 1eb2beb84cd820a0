package streams

import (
	"cmp"
	"iter"
	"reflect"
	"slices"
	"time"
)

// keyRange is the keys from first to last. The default serdes do not keep the order of times and of all numbers, so the range of
// bytes that holds such keys also holds others, and has them in another order.
type keyRange struct {
	first, last ref                // nil is no bound
	from, to    []byte             // encoded; to is excluded, and nil is no bound
	compare     func(a, b ref) int // nil if the bytes decide
}

// newKeyRange returns a range for the keys of a serde. encode may reuse its result.
func newKeyRange(keys *refSerde, first, last ref, encode func(ref) []byte) keyRange {
	r := keyRange{first: first, last: last}
	isJSON := keys.json.of == keys.of
	if isJSON && keys.of == reflect.TypeFor[time.Time]() {
		r.compare = func(a, b ref) int { return deref[time.Time](a).Compare(deref[time.Time](b)) }
		r.from, r.to = jsonDate(first, -1), jsonDate(last, 2)
		return r
	}

	if isJSON && keys.of.Kind() == reflect.String { // quotes and escapes change the order of the bytes
		r.compare = func(a, b ref) int {
			return cmp.Compare(reflect.ValueOf(a).Elem().String(), reflect.ValueOf(b).Elem().String())
		}
		return r
	}

	compare := numberOrder(keys.of)
	isKafkas := compare != nil && !isJSON && reflect.TypeOf(keys.typed) == reflect.TypeOf(keys.builtin)
	if compare != nil && isJSON || isKafkas && (first == nil || compare(first, newRef(keys.of, nil)) < 0) {
		r.compare = compare
		return r
	}

	if first != nil {
		r.from = slices.Clone(encode(first))
	}
	if last != nil {
		r.to = append(slices.Clone(encode(last)), 0)
	} else if isKafkas {
		r.to = []byte{0x80} // the negative numbers follow
	}
	return r
}

// contains reports whether a key between the bytes of the range belongs to it.
func (r keyRange) contains(key ref) bool {
	if r.compare == nil {
		return true
	}
	return (r.first == nil || r.compare(r.first, key) <= 0) && (r.last == nil || r.compare(key, r.last) <= 0)
}

// jsonDate returns how the JSON of a time begins that is some days after t, or nil for no bound. JSON has the date in the time's
// own zone, which is less than a day from UTC.
func jsonDate(t ref, days int) []byte {
	if t == nil {
		return nil
	}

	date := deref[time.Time](t).UTC().AddDate(0, 0, days)
	if date.Year() < 0 || date.Year() > 9999 {
		return nil
	}
	return date.AppendFormat([]byte{'"'}, time.DateOnly)
}

// numberOrder returns the order of a type of numbers, or nil for another type.
func numberOrder(t reflect.Type) func(a, b ref) int {
	number := func(r ref) reflect.Value { return reflect.ValueOf(r).Elem() }

	switch zero := reflect.Zero(t); {
	case zero.CanInt():
		return func(a, b ref) int { return cmp.Compare(number(a).Int(), number(b).Int()) }
	case zero.CanUint():
		return func(a, b ref) int { return cmp.Compare(number(a).Uint(), number(b).Uint()) }
	case zero.CanFloat():
		return func(a, b ref) int { return cmp.Compare(number(a).Float(), number(b).Float()) }
	}
	return nil
}

// within returns the entries of a range in its order. scan has the entries between its bytes.
func within(r keyRange, scan iter.Seq2[ref, ref]) iter.Seq2[ref, ref] {
	if r.compare == nil {
		return scan
	}

	return func(yield func(ref, ref) bool) {
		var found []Pair[ref, ref]
		for key, value := range scan {
			if r.contains(key) {
				found = append(found, Pair[ref, ref]{cloneRef(key), cloneRef(value)})
			}
		}

		slices.SortStableFunc(found, func(a, b Pair[ref, ref]) int { return r.compare(a.Key, b.Key) })
		for _, p := range found {
			if !yield(p.Key, p.Value) {
				return
			}
		}
	}
}

// warnOfSlowRanges warns about keys whose default serde does not keep their order. checkStored covers times.
func warnOfSlowRanges(b *Builder, store string, keys *refSerde) {
	key := keys.json
	switch {
	case !key.isDefault || key.of != keys.of:
	case numberOrder(keys.of) != nil:
		b.graph().Warnf(
			"store %s keeps keys of type %[2]s as JSON, so they are not in numeric order, and Range reads all of them; use "+
				"Keys(serde.Ordered[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format",
			store, key.of)
	case key.of.Kind() == reflect.String:
		b.graph().Warnf(
			"store %s keeps keys of type %[2]s as JSON, whose quotes and escapes change their order, so Range reads all of them; "+
				"use Keys(serde.Plain[%[2]s]()) for a new store, or Keys(serde.JSON[%[2]s]()) to keep this format",
			store, key.of)
	}
}
