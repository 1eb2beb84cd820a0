package rows

import (
	"bytes"
	"encoding/binary"
	"hash/maphash"
	"math/bits"
	"math/rand/v2"
)

const (
	maxDictionaryBytes = 1 << 20
	minTableSlots      = 256
	// uniqueSample is how many values must all differ before a column is taken to have no repetitions.
	uniqueSample = 1024
)

// dictionary numbers the distinct values of a column chunk.
type dictionary struct {
	plain   []byte   // the entries in the plain encoding
	ends    []uint32 // of the entries in plain, after a 0
	hashes  []uint64 // of the entries. A number's hash identifies it.
	table   []int32  // open addressing: an entry's index plus one, or 0. At most a quarter is used.
	seed    maphash.Seed
	oddSeed uint64
}

func (d *dictionary) reset() {
	if d.oddSeed == 0 {
		d.seed, d.oddSeed = maphash.MakeSeed(), rand.Uint64()|1
	}

	d.plain, d.hashes = d.plain[:0], d.hashes[:0]
	d.ends = append(d.ends[:0], 0)
	d.resize(minTableSlots)
}

func (d *dictionary) len() int { return len(d.hashes) }

// encode appends the indexes of a page's values. If they repeat too little, it forgets the page's entries and reports
// false, after which it must not be called again.
func (d *dictionary) encode(indexes []int32, plain []byte, width, count int) (_ []int32, ok bool) {
	known := d.len()
	limit := known + count*3/4

	for i := range count {
		size := width
		if width == 0 {
			size = 4 + int(binary.LittleEndian.Uint32(plain))
		}
		indexes = append(indexes, d.index(plain[:size], width))
		plain = plain[size:]

		if d.len() > limit || len(d.plain) > maxDictionaryBytes || i == uniqueSample && d.len() == known+i+1 {
			d.plain, d.hashes = d.plain[:d.ends[known]], d.hashes[:known]
			return indexes, false
		}
	}
	return indexes, d.len() > 0
}

// index returns the index of a value in the plain encoding, and adds the value if it is new.
func (d *dictionary) index(value []byte, width int) int32 {
	var hash uint64
	if width == 0 {
		hash = maphash.Bytes(d.seed, value)
	} else {
		// Each step can be reversed, so equal hashes mean equal numbers.
		hash = uint64(numberOf(value)) * d.oddSeed
		hash = (hash ^ hash>>32) * 0x9e3779b97f4a7c15
	}

	slot := d.home(hash)
	for ; d.table[slot] != 0; slot = (slot + 1) & (len(d.table) - 1) {
		i := d.table[slot] - 1
		if d.hashes[i] == hash && (width != 0 || bytes.Equal(d.plain[d.ends[i]:d.ends[i+1]], value)) {
			return i
		}
	}

	d.plain = append(d.plain, value...)
	d.ends = append(d.ends, uint32(len(d.plain)))
	d.hashes = append(d.hashes, hash)
	d.table[slot] = int32(d.len())
	if d.len() > len(d.table)/4 {
		d.resize(4 * len(d.table))
	}
	return int32(d.len() - 1)
}

// home returns the first slot for a hash, from its high bits.
func (d *dictionary) home(hash uint64) int {
	slot, _ := bits.Mul64(hash, uint64(len(d.table)))
	return int(slot)
}

func (d *dictionary) resize(slots int) {
	d.table = append(d.table[:0], make([]int32, slots)...)
	for i, hash := range d.hashes {
		slot := d.home(hash)
		for d.table[slot] != 0 {
			slot = (slot + 1) & (slots - 1)
		}
		d.table[slot] = int32(i + 1)
	}
}
