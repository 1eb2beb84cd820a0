package format

import (
	"encoding/binary"
	"math/bits"
)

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
	const entryBytes = 112

	if columns > mostCachedColumns {
		return 0
	}
	return columns * mostCachedValues * entryBytes
}

// valueCache remembers the values of recent texts, because most columns have few different ones. It has one entry, and
// grows while that helps if it is allowed to. The texts must have no byte 0.
type valueCache struct {
	mayGrow bool
	// isUseless says that even the largest cache has missed most texts.
	isUseless bool
	only      cachedValue
	entries   []cachedValue // replace only, unless they are nil

	lookups, misses int
}

type cachedValue struct {
	head  head
	text  string
	value any
}

// find returns the entry for the text from start to before end, which has a nil value unless the text is known. The
// caller may then set its text and its value.
func (c *valueCache) find(data []byte, start, end int) *cachedValue {
	size := end - start
	h := head{wordAt(data, start) & lowBytes(size), wordAt(data, start+8) & lowBytes(max(size-8, 0))}

	hashed := h
	if size > headBytes {
		hashed.high ^= bits.RotateLeft64(wordAt(data, end-8), 29)
	}
	entry := c.entryFor(hashed)

	c.lookups++
	if entry.head == h && entry.value != nil && (size < headBytes || entry.text == string(data[start:end])) {
		return entry
	}

	entry.head, entry.value = h, nil
	c.misses++
	if c.misses >= max(cacheTrial, 2*len(c.entries)) && c.mayGrow {
		c.resize()
	}
	return entry
}

// known is a shortcut for find that returns the value of a short text, or nil. The text may have any bytes.
func (c *valueCache) known(text []byte) any {
	if len(text) >= headBytes || cap(text) < headBytes {
		return nil
	}

	words, mask := text[:headBytes], &headMasks[len(text)]
	h := head{binary.LittleEndian.Uint64(words) & mask.low, binary.LittleEndian.Uint64(words[8:]) & mask.high}

	entry := c.entryFor(h)
	if entry.head != h || len(entry.text) != len(text) || entry.value == nil {
		return nil
	}

	c.lookups++
	return entry.value
}

// entryFor returns the place of a text. Texts that collide only miss the cache, so the hash needs no seed.
func (c *valueCache) entryFor(h head) *cachedValue {
	if c.entries == nil {
		return &c.only
	}

	upper, lower := bits.Mul64(h.low^0x9e3779b97f4a7c15, h.high^0xc2b2ae3d27d4eb4f)
	return &c.entries[(upper^lower)*0x9e3779b97f4a7c15>>40&uint64(len(c.entries)-1)]
}

func (c *valueCache) resize() {
	switch {
	case c.misses < c.lookups/64:
	case len(c.entries) < mostCachedValues:
		c.entries = make([]cachedValue, max(16*len(c.entries), mostCachedValues/16))
	case c.misses > c.lookups/4*3:
		*c = valueCache{isUseless: true}
	}

	c.lookups, c.misses = 0, 0
}
