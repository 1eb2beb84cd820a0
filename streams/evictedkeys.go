package streams

import "hash/maphash"

// evictedKeys remembers about which keys have left a windowCache while they had open windows. Behind a repartition topic,
// windows stay open for a whole commit of its writers, and looking for each new key in the store would cost the most.
type evictedKeys struct {
	seed maphash.Seed
	// The newer generation takes the keys. It replaces the older one once all windows of that have closed.
	older, newer keyFilter
}

// keyFilter is a Bloom filter.
type keyFilter struct {
	bits []uint64
	// until is above the start of every stored window of its keys.
	until int64
}

// startEviction prepares for the keys of windows that start before until. open is the first start that is open.
func (e *evictedKeys) startEviction(open, until int64, bytes int) {
	if e.newer.bits == nil {
		e.seed = maphash.MakeSeed()
	}
	if e.newer.bits == nil || e.older.until <= open {
		e.older, e.newer = e.newer, keyFilter{bits: make([]uint64, max(bytes/8, 1))}
	}

	e.newer.until = max(e.newer.until, until)
}

func (e *evictedKeys) add(key string) {
	hash := maphash.String(e.seed, key)
	for _, probe := range [...]uint64{hash, hash >> 32} {
		word, bit := e.newer.place(probe)
		*word |= bit
	}
}

// mayHave reports false only for a key that has no open window among the evicted ones.
func (e *evictedKeys) mayHave(key []byte) bool {
	if e.newer.bits == nil {
		return false
	}

	hash := maphash.Bytes(e.seed, key)
	return e.newer.mayHave(hash) || e.older.bits != nil && e.older.mayHave(hash)
}

func (f *keyFilter) mayHave(hash uint64) bool {
	first, firstBit := f.place(hash)
	second, secondBit := f.place(hash >> 32)
	return *first&firstBit != 0 && *second&secondBit != 0
}

func (f *keyFilter) place(probe uint64) (word *uint64, bit uint64) {
	return &f.bits[uint32(probe)/64%uint32(len(f.bits))], 1 << (probe % 64)
}
