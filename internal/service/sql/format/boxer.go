package format

import (
	"hash/maphash"
	"unsafe"
)

// Putting a number or a string in an interface allocates, which costs more than parsing it. This file avoids most of
// those allocations.

// slabSize is how many values share an allocation. It is small, because a value that a query keeps holds on to all.
const slabSize = 8

// slab boxes values several at a time.
type slab[T int32 | int64 | float64] struct {
	values *[slabSize]T
	used   int
}

func (s *slab[T]) box(v T) any {
	if s.values == nil || s.used == slabSize {
		s.values, s.used = new([slabSize]T), 0
	}

	at := &s.values[s.used]
	*at = v
	s.used++
	return boxAt(at)
}

// boxAt is any(*p) without the copy, so *p must never change again. An interface is a type, and for such a T a pointer.
func boxAt[T int32 | int64 | float64 | string](p *T) any {
	var zero T
	var v any = zero // a zero value needs no allocation
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(p)
	return v
}

// boxString is any(string(text)), with one allocation instead of two if the text is short.
func boxString(text []byte) any {
	switch {
	case len(text) == 0:
		return ""
	case len(text) <= 16:
		b := new(struct {
			s    string
			data [16]byte
		})
		b.s = unsafe.String(&b.data[0], copy(b.data[:], text))
		return boxAt(&b.s)
	case len(text) <= 48:
		b := new(struct {
			s    string
			data [48]byte
		})
		b.s = unsafe.String(&b.data[0], copy(b.data[:], text))
		return boxAt(&b.s)
	}
	return string(text)
}

const (
	// longestCached is the most bytes that a valueCache takes as a text.
	longestCached = 64
	// A valueCache decides about its size after every cacheTrial misses.
	cacheTrial       = 1024
	mostCachedValues = 4096
	// mostCachedColumns is how many columns a codec may use and still let their caches grow.
	mostCachedColumns = 16
)

// BulkBytes returns about the most memory that Options.Bulk takes for some columns.
func BulkBytes(columns int) int {
	const entryBytes = 96

	if columns > mostCachedColumns {
		return 0
	}
	return columns * mostCachedValues * entryBytes
}

// valueCache remembers the values of recent texts, because most columns have few different ones. It has one entry, and
// grows while that helps if it is allowed to.
type valueCache struct {
	mayGrow bool
	seed    maphash.Seed
	only    cachedValue
	entries []cachedValue // replace only, unless they are nil

	lookups, misses int
}

type cachedValue struct {
	text  string
	value any
}

// find returns the entry for a text, which has a nil value unless the text is known. The caller may then fill it.
func (c *valueCache) find(text []byte) *cachedValue {
	entry := &c.only
	if c.entries != nil {
		entry = &c.entries[maphash.Bytes(c.seed, text)&uint64(len(c.entries)-1)]
	}

	c.lookups++
	if entry.value != nil && entry.text == string(text) {
		return entry
	}

	entry.value = nil
	c.misses++
	if c.misses >= max(cacheTrial, 2*len(c.entries)) && c.mayGrow {
		c.resize()
	}
	return entry
}

func (c *valueCache) resize() {
	switch {
	case c.misses < c.lookups/64:
	case len(c.entries) < mostCachedValues:
		c.seed = maphash.MakeSeed()
		c.entries = make([]cachedValue, max(16*len(c.entries), mostCachedValues/16))
	case c.misses > c.lookups/4*3:
		c.entries, c.mayGrow = nil, false
	}

	c.lookups, c.misses = 0, 0
}
