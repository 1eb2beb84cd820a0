package format

import (
	"encoding/binary"
	"math/bits"
)

// This file reads text eight bytes at a time, because the processor cannot predict where a loop over single bytes ends.
// The first byte of a word is its lowest.

// head has the first headBytes of a text, with zeros after its end.
type head struct{ low, high uint64 }

const headBytes = 16

// headMasks has the mask for a text of each length below headBytes.
var headMasks = [headBytes]head{
	{0, 0}, {1<<8 - 1, 0}, {1<<16 - 1, 0}, {1<<24 - 1, 0}, {1<<32 - 1, 0}, {1<<40 - 1, 0}, {1<<48 - 1, 0}, {1<<56 - 1, 0},
	{allBytes, 0}, {allBytes, 1<<8 - 1}, {allBytes, 1<<16 - 1}, {allBytes, 1<<24 - 1},
	{allBytes, 1<<32 - 1}, {allBytes, 1<<40 - 1}, {allBytes, 1<<48 - 1}, {allBytes, 1<<56 - 1},
}

const allBytes = 1<<64 - 1

// wordAt returns the 8 bytes at a position. Bytes beyond the end are 0.
func wordAt(data []byte, at int) uint64 {
	if last := len(data) - 8; last >= 0 {
		from := min(at, last)
		return binary.LittleEndian.Uint64(data[from:from+8]) >> uint(8*(at-from))
	}

	var padded [8]byte
	copy(padded[:], data[min(at, len(data)):])
	return binary.LittleEndian.Uint64(padded[:])
}

// lowBytes returns the mask for the first n bytes of a word. n may be more than 8.
func lowBytes(n int) uint64 { return 1<<uint(8*n) - 1 }

// leadingDigits returns how many digits a word begins with.
func leadingDigits(word uint64) int {
	const ones = 0x0101010101010101

	// A byte is a digit if it is below 10 after this. A carry only disturbs the bytes after one that is not.
	word ^= '0' * ones
	return bits.TrailingZeros64((word|(word+(0x80-10)*ones))&(0x80*ones)) / 8
}

// valueOfDigits returns the number that the first bytes of a word spell.
func valueOfDigits(word uint64, digits int) int64 {
	// Zeros fill the front, and each step then joins neighbors: to 2, 4 and 8 digits.
	word = word << uint(64-8*digits) & 0x0f0f0f0f0f0f0f0f
	word = word * (10<<8 + 1) >> 8 & 0x00ff00ff00ff00ff
	word = word * (100<<16 + 1) >> 16 & 0x0000ffff0000ffff
	return int64(word * (10000<<32 + 1) >> 32)
}

var powersOfTen = [...]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8}

// appendDigits returns n followed by the digits at a position, and their count.
func appendDigits(n int64, data []byte, at int) (_ int64, count int) {
	for {
		word := wordAt(data, at+count)
		digits := leadingDigits(word)

		n = n*powersOfTen[digits] + valueOfDigits(word, digits)
		count += digits
		if digits < 8 {
			return n, count
		}
	}
}
