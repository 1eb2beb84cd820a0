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

// keySlot has a short key itself, so that most integers are found with one read from memory.
type keySlot struct {
	hash, number uint32
	// word is 0 in an empty slot. Its highest byte is longKey, or 1 more than the length of the key in its other bytes.
	word uint64
}

const (
	longestShortKey = 7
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

	hash, word := m.hash(key)
	mask := uint32(len(m.slots) - 1)

	for i := hash & mask; m.slots[i].word != 0; i = (i + 1) & mask {
		slot := &m.slots[i]
		if slot.hash != hash {
			continue
		}

		if word != longKey && slot.word == word || slot.word >= longKey && string(m.longKeyOf(slot)) == string(key) {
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

	hash, word := m.hash(key)
	if word == longKey {
		word |= uint64(len(m.long))
		m.long = append(binary.LittleEndian.AppendUint32(m.long, uint32(len(key))), key...)
	}
	m.place(keySlot{hash: hash, number: number, word: word})
}

// hash returns the hash of a key, and its word without a position.
func (m *keyMap) hash(key []byte) (hash uint32, word uint64) {
	if len(key) > longestShortKey {
		return uint32(maphash.Bytes(m.seed, key)), longKey
	}

	word = uint64(len(key)+1) << 56
	for i, b := range key {
		word |= uint64(b) << (8 * i % 64)
	}

	high, low := bits.Mul64(word^m.wordSeed, 0x9e3779b97f4a7c15)
	return uint32((high ^ low) * 0xc2b2ae3d27d4eb4f >> 32), word
}

func (m *keyMap) longKeyOf(slot *keySlot) []byte {
	sized := m.long[slot.word&^longKey:]
	return sized[4:][:binary.LittleEndian.Uint32(sized)]
}

func (m *keyMap) grow() {
	old := m.slots
	m.slots = make([]keySlot, 2*len(old))
	for _, slot := range old {
		if slot.word != 0 {
			m.place(slot)
		}
	}
}

func (m *keyMap) place(slot keySlot) {
	mask := uint32(len(m.slots) - 1)
	i := slot.hash & mask
	for m.slots[i].word != 0 {
		i = (i + 1) & mask
	}
	m.slots[i] = slot
}

// cachedKeys is about how many keys stay in the processor's cache anyway, with what belongs to them.
const cachedKeys = 4096

// preview brings the keys of some rows into the cache, and returns the numbers of those that the map probably has. The result is
// valid until the next call.
func (m *keyMap) preview(p Preview, appendKey func(dst []byte, row int) []byte) []uint32 {
	if m.count < cachedKeys {
		return nil
	}

	w := &m.previewed
	w.touched += p.touch()

	w.hashes = w.hashes[:0]
	for row := range p.rows() {
		w.key = appendKey(w.key[:0], row)
		hash, _ := m.hash(w.key)
		w.hashes = append(w.hashes, hash)
	}

	var touched byte
	mask := uint32(len(m.slots) - 1)
	for _, hash := range w.hashes {
		touched += byte(m.slots[hash&mask].word) + byte(m.slots[(hash+2)&mask].word)
	}

	w.numbers, w.positions = w.numbers[:0], w.positions[:0]
	for _, hash := range w.hashes {
		i := hash & mask
		for m.slots[i].word != 0 && m.slots[i].hash != hash {
			i = (i + 1) & mask
		}

		slot := m.slots[i]
		if slot.word != 0 {
			w.numbers = append(w.numbers, slot.number)
		}
		if slot.word >= longKey {
			w.positions = append(w.positions, slot.word&^longKey)
		}
	}

	for _, position := range w.positions {
		touched += m.long[position] + m.long[min(int(position)+4+len(w.key), len(m.long))-1]
	}

	w.touched += touched
	return w.numbers
}

// previewColumns is preview for keys that consist of the previewer's first columns.
func (m *keyMap) previewColumns(p Preview, columns int) []uint32 {
	return m.preview(p, func(dst []byte, row int) []byte { return p.appendKey(dst, row, 0, columns) })
}

// previewedKeys has the buffers of keyMap.preview.
type previewedKeys struct {
	key             []byte
	hashes, numbers []uint32
	positions       []uint64
	// touched only keeps the compiler from dropping reads.
	touched byte
}
