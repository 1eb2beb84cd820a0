package compaction

import "hash/maphash"

// offsetMap knows the last offset of each key, in a fixed amount of memory. It compares 128 bits of a hash instead of
// the keys. The hash has random seeds, so that nobody can choose keys that collide.
type offsetMap struct {
	seeds [2]maphash.Seed
	slots []slot
	n     int // used slots
	most  int // that may be used
}

// slot has the last offset of a key, plus 1. 0 means that the slot is free.
type slot struct {
	hash [2]uint64
	next int64
}

// KeySize is the memory that one key takes, in bytes.
const KeySize = 24

// newOffsetMap returns a map for at most keys keys that uses at most size bytes. Only the part load of its slots is
// used, because a full map is slow.
func newOffsetMap(size int64, load float64, keys int64) *offsetMap {
	slots := max(size/KeySize, 2)
	if need := float64(keys)/load + 2; need < float64(slots) {
		slots = int64(need)
	}
	return &offsetMap{
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
		slots: make([]slot, slots), most: int(max(1, min(int64(float64(slots)*load), slots-1))),
	}
}

// find returns the slot of a key, or the free one where it belongs.
func (m *offsetMap) find(key []byte) (*slot, [2]uint64) {
	h := [2]uint64{maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)}
	for i := h[0] % uint64(len(m.slots)); ; {
		if s := &m.slots[i]; s.next == 0 || s.hash == h {
			return s, h
		}
		if i++; i == uint64(len(m.slots)) {
			i = 0
		}
	}
}

// put notes that the last record with a key is at offset. It returns false if there is no room for another key.
func (m *offsetMap) put(key []byte, offset int64) bool {
	s, h := m.find(key)
	if s.next == 0 {
		if m.n == m.most {
			return false
		}
		m.n++
		s.hash = h
	}
	s.next = offset + 1
	return true
}

// last returns the last offset of a key, or -1 if it is not in the map.
func (m *offsetMap) last(key []byte) int64 {
	s, _ := m.find(key)
	return s.next - 1
}

// used returns which part of the memory is used.
func (m *offsetMap) used() float64 { return float64(m.n) / float64(len(m.slots)) }
