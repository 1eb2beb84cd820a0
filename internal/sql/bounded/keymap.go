package bounded

import (
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
)

// keyMap has a number for each of its keys. Unlike a map, it has no pointers for the garbage collector to follow, and allocates
// nothing for a key. The zero value is empty.
type keyMap struct {
	slots []keySlot // a hash table with linear probing, at most three quarters full
	count int
	long  []byte // the keys that do not fit in a slot, each after its length

	seed     maphash.Seed // for long keys
	wordSeed uint64       // for the others

	previewed previewedKeys
}

// keySlot has a short key itself, so that integers and short texts are found with one read from memory.
type keySlot struct {
	// word is 0 in an empty slot. Its highest byte is longKey, or 1 more than the length of a short key. Its other bytes have the
	// start of that key.
	word uint64
	// rest has the last four bytes of a short key that word has no room for, or the hash of a long key.
	rest   uint32
	number uint32
}

const (
	wordKeyBytes    = 7
	longestShortKey = wordKeyBytes + 4
	// longKey marks a word that has the position of its key in keyMap.long.
	longKey = 0xff << 56
)

// keyBytes estimates the memory of a key in a keyMap.
func keyBytes(key []byte) int {
	const slotBytes = 40 // with its share of the empty ones

	if len(key) <= longestShortKey {
		return slotBytes
	}
	return slotBytes + len(key) + len(key)/4
}

// lookUp returns the number of a key, or nil. The caller may change it until the next insert.
func (m *keyMap) lookUp(key []byte) *uint32 {
	if m.slots == nil {
		return nil
	}

	return m.find(m.slotOf(key), key)
}

// find is lookUp for a key whose slotOf is known. It needs the bytes only of a long key.
func (m *keyMap) find(wanted keySlot, key []byte) *uint32 {
	mask := uint32(len(m.slots) - 1)

	for i := m.hash(wanted) & mask; m.slots[i].word != 0; i = (i + 1) & mask {
		slot := &m.slots[i]
		if slot.resembles(wanted) && (wanted.word != longKey || string(m.longKeyOf(slot)) == string(key)) {
			return &slot.number
		}
	}
	return nil
}

// insert adds a key that the map does not have yet.
func (m *keyMap) insert(key []byte, number uint32) {
	if m.slots == nil {
		m.seed, m.wordSeed = maphash.MakeSeed(), rand.Uint64()
		m.slots = make([]keySlot, 8)
	}

	m.count++
	if 4*m.count > 3*len(m.slots) {
		m.grow()
	}

	slot := m.slotOf(key)
	slot.number = number
	if slot.word == longKey {
		slot.word |= uint64(len(m.long))
		m.long = append(binary.LittleEndian.AppendUint32(m.long, uint32(len(key))), key...)
	}
	m.place(slot)
}

// slotOf returns the slot for a key, without a number or a position.
func (m *keyMap) slotOf(key []byte) keySlot {
	const wordMask = 1<<(8*wordKeyBytes) - 1

	size := len(key)
	slot := keySlot{word: uint64(size+1) << 56}

	// Overlapping reads take the place of a loop.
	switch {
	case size > longestShortKey:
		return keySlot{word: longKey, rest: uint32(maphash.Bytes(m.seed, key))}
	case size > wordKeyBytes:
		slot.word |= binary.LittleEndian.Uint64(key) & wordMask
		slot.rest = binary.LittleEndian.Uint32(key[size-4:])
	case size >= 4:
		slot.word |= uint64(binary.LittleEndian.Uint32(key)) | uint64(binary.LittleEndian.Uint32(key[size-4:]))<<(8*(size-4))
	case size > 0:
		slot.word |= uint64(key[0]) | uint64(key[size/2])<<8 | uint64(key[size-1])<<16
	}
	return slot
}

// resembles reports whether a slot has the short key of another, or a long key with the same hash.
func (s keySlot) resembles(other keySlot) bool {
	return s.rest == other.rest && min(s.word, longKey) == other.word
}

func (m *keyMap) hash(slot keySlot) uint32 {
	if slot.word >= longKey {
		return slot.rest
	}

	high, low := bits.Mul64(slot.word^m.wordSeed, 0x9e3779b97f4a7c15^uint64(slot.rest)<<1)
	return uint32((high ^ low) * 0xc2b2ae3d27d4eb4f >> 32)
}

func (m *keyMap) longKeyOf(slot *keySlot) []byte {
	sized := m.long[slot.word&^longKey:]
	return sized[4:][:binary.LittleEndian.Uint32(sized)]
}

func (m *keyMap) grow() {
	old := m.slots
	m.slots = make([]keySlot, 2*len(old))

	// A new page that is read before it is written faults twice.
	clear(m.slots)

	for _, slot := range old {
		if slot.word != 0 {
			m.place(slot)
		}
	}
}

func (m *keyMap) place(slot keySlot) {
	mask := uint32(len(m.slots) - 1)
	i := m.hash(slot) & mask
	for m.slots[i].word != 0 {
		i = (i + 1) & mask
	}
	m.slots[i] = slot
}
