package format

import (
	"encoding/binary"
	"math/bits"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/sql/types"
)

// This file reads the values that are most of all JSON: short strings in ASCII, and short numbers. Its functions see a
// window of a fixed size, so they need neither loops nor checks of bounds. Each returns the size of the value, or 0 if
// the value needs more general code.

// window has the bytes from the start of a value on. They are 0 beyond the end of the data.
type window [windowBytes]byte

const windowBytes = 32

func (w *window) word(at int) uint64 { return binary.LittleEndian.Uint64(w[at : at+8]) }

// ending returns the size of a number or a literal if a comma or a brace follows it.
func (w *window) ending(size int) int {
	if !endsMember(w[size%windowBytes]) {
		return 0
	}
	return size
}

// text reads a string of up to headBytes.
func (w *window) text() int {
	length := bits.TrailingZeros64(jsonscan.Stops(w.word(1))) / 8
	if more := bits.TrailingZeros64(jsonscan.Stops(w.word(9))) / 8; length == 8 {
		length += more
	}

	if w[(1+length)%windowBytes] != '"' {
		return 0
	}
	return length + 2
}

// skip passes a value that nobody reads.
func (w *window) skip() int {
	const true4, null4, false5 = 0x65757274, 0x6c6c756e, 0x65736c6166 // as words

	if w[0] == '"' {
		return w.text()
	}

	word := w.word(0)
	switch digits := leadingDigits(word); {
	case digits == 8:
		return w.ending(8 + leadingDigits(w.word(8)))
	case digits > 0 && w[digits] != '.':
		return w.ending(digits)
	case digits > 0:
		_, _, size := w.number()
		return size
	case word&lowBytes(5) == false5:
		return w.ending(5)
	case uint32(word) == true4 || uint32(word) == null4:
		return w.ending(4)
	}
	return 0
}

// number reads n × 10^-scale, if that has no sign and fits in a word.
func (w *window) number() (n int64, scale, size int) {
	word := w.word(0)
	whole := leadingDigits(word)
	if whole == 0 || whole > 1 && w[0] == '0' {
		return 0, 0, 0
	}
	if w[whole] != '.' {
		return valueOfDigits(word, whole), 0, w.ending(whole)
	}

	// The next word has the digits after the point where they would be without it.
	mask := lowBytes(whole)
	word = word&mask | w.word(1)&^mask

	digits := leadingDigits(word)
	if digits == whole {
		return 0, 0, 0
	}
	return valueOfDigits(word, digits), digits - whole, w.ending(digits + 1)
}

// knownText reads a string that the cache has.
func (r *jsonReader) knownText(w *window, into *any) int {
	size := w.text()
	length := size - 2
	if size == 0 || w[0] != '"' || length >= headBytes {
		return 0
	}

	mask := &headMasks[length%headBytes]
	h := head{w.word(1) & mask.low, w.word(9) & mask.high}

	entry := r.cache.entryFor(h)
	if entry.head != h || entry.value == nil {
		return 0
	}

	r.cache.lookups++
	*into = entry.value
	return size
}

func (r *jsonReader) shortBigInt(w *window, into *any) int {
	n, scale, size := w.number()
	switch {
	case size == 0 || scale > 0:
		return 0
	case n <= types.SmallInteger:
		*into = n
	default:
		*into = r.bigInts.Box(n)
	}
	return size
}

func (r *jsonReader) shortDouble(w *window, into *any) int {
	n, scale, size := w.number()
	if size > 0 {
		*into = r.doubles.Box(float64(n) / float64(powersOfTen[scale]))
	}
	return size
}
