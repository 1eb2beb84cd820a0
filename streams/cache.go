package streams

import (
	"bytes"
	"reflect"
	"slices"
	"time"
)

// About what a cached key and a cached aggregate take, besides the key and the aggregate themselves.
const cachedKeyBytes, cachedAggregateBytes = 160, 80

// Cached makes an aggregation keep its aggregates decoded in memory, like Java's record cache. It writes and emits each changed
// key or window once before a commit, or earlier if the cache is full, instead of once for each record. aggregateBytes is about
// how much memory an aggregate takes at most, such as 8 for a count.
//
// Updates are not merged if the topology passes them on to a join, to windows, to Suppress, or to a table with the option AsOf or
// Versioned, because those need each update at its time. Leave the option out if another application needs that too.
//
// The aggregate is changed in place, so the operators that follow must not keep it, and add must not panic after it has changed
// it, or put a map, slice or pointer of a value into it and change that later. An update that fails in a later operator belongs
// to no single record, so it stops the application even with SkipBadRecords.
//
// A final window is not written again when it closes, so do not query its store. The option has no effect on final sliding
// windows, on final sessions, and on final windows with a Retention.
func Cached(aggregateBytes int) Option {
	return Option{"Cached", func(o *options) { o.cachedBytes = cachedAggregateBytes + max(aggregateBytes, 0) }}
}

// forCache returns an aggregator whose results a cache may keep. A reduction may return its input, so if that refers to other
// memory, several aggregates could share it. Each result is then copied by the serde of the store.
func (agg aggregator) forCache(values *codec) aggregator {
	if agg.kind != "reduce" || isFlat(values.serde.of) {
		return agg
	}

	add := agg.add
	agg.add = func(out *slot, key, value, aggregate ref) ref {
		return values.decodeTo(out, values.encode(add(out, key, value, aggregate)))
	}
	return agg
}

// isFlat reports whether a copy of a value shares no memory with it that can change.
func isFlat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct:
		for f := range t.Fields() {
			if !isFlat(f.Type) {
				return t == reflect.TypeFor[time.Time]()
			}
		}
		return true
	case reflect.Array:
		return isFlat(t.Elem())
	}
	return t.Kind() <= reflect.Complex128 || t.Kind() == reflect.String
}

// decodeKept returns a key or value that shares no memory with its bytes or with the codec.
func (c *codec) decodeKept(data []byte) ref { return c.decodeTo(new(slot), bytes.Clone(data)) }

// heldHeaders are the headers of the last record of a cached key, which its update gets.
type heldHeaders struct{ list []Header }

// set copies headers, and returns how many more bytes it holds.
func (h *heldHeaders) set(headers []Header) (grown int) {
	if h.list == nil && len(headers) == 0 {
		return 0
	}

	grown = headerBytes(headers) - headerBytes(h.list)
	h.list = slices.Clone(headers)
	for i, header := range h.list {
		h.list[i].Value = bytes.Clone(header.Value) // or it would keep a whole response in memory
	}
	return grown
}

func headerBytes(headers []Header) (n int) {
	for _, h := range headers {
		n += 40 + len(h.Key) + len(h.Value)
	}
	return n
}
