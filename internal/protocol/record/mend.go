package record

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
)

// Mend repairs a batch in which one byte has changed, and reports whether the batch is whole now. Otherwise
// it leaves the bytes as they were. The slice itself gives the length and the magic. For the bytes from the
// CRC field on, the CRC tells which one has changed and what it was. The caller sets the base offset and the
// leader epoch, which nothing in the batch tells.
//
// Mend only small batches. Damage of another kind looks like one changed byte with a probability of about 1
// in 17 million for each byte of the batch, and the result then is a wrong batch with a right CRC.
func (b Batch) Mend() bool {
	if len(b) < HeaderSize {
		return false
	}
	length, magic := binary.BigEndian.Uint32(b[offLength:]), b[offMagic]
	binary.BigEndian.PutUint32(b[offLength:], uint32(len(b)-LogOverhead))
	b[offMagic] = 2
	at, by := b.changed()
	if at < 0 {
		binary.BigEndian.PutUint32(b[offLength:], length)
		b[offMagic] = magic
		return false
	}
	b[at] ^= by
	return true
}

// changed returns the position of the one byte that makes the CRC right, and by which bits it is wrong: none
// when the CRC is right already. The position is -1 when there is no such byte, or more than one.
func (b Batch) changed() (at int, by byte) {
	data := b[offAttributes:]
	// The CRC is linear: the difference that a changed byte makes depends only on its own difference and on
	// how many bytes follow. So follow the difference from the end back to the byte that caused it.
	diff := b.CRC() ^ crc32.Checksum(data, castagnoli)
	if diff == 0 {
		return offCRC, 0
	}
	found := 0
	for i := range 4 { // the CRC field itself
		if x := byte(diff >> (24 - 8*i)); diff == uint32(x)<<(24-8*i) {
			found, at, by = found+1, offCRC+i, x
		}
	}
	for i, x := range Changed(data, diff) {
		found, at, by = found+1, offAttributes+i, x
	}
	if found != 1 {
		return -1, 0
	}
	return at, by
}

// Changed returns the positions of the bytes of data that each can change the CRC32C of data by diff, which
// is not 0, and the bits that have to change. Usually there is one at most.
func Changed(data []byte, diff uint32) iter.Seq2[int, byte] {
	return func(yield func(int, byte) bool) {
		var index [256]byte // of the table, by the highest bytes of its entries, which are all different
		for i, e := range castagnoli {
			index[e>>24] = byte(i)
		}
		for i := len(data) - 1; i >= 0; i-- {
			x := index[diff>>24]
			if castagnoli[x] == diff && !yield(i, x) {
				return
			}
			diff = (diff^castagnoli[x])<<8 | uint32(x)
		}
	}
}
