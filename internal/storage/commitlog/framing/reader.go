package framing

import (
	"encoding/binary"
	"math"
)

// Reader reads the fields of a payload. After the first field that is malformed or missing, all methods return zero values, so
// the caller checks Bad only once, at the end.
type Reader struct {
	b   []byte // what is left; nil if bad is set
	bad bool
}

// NewReader returns a reader of b.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Bad reports whether a field was malformed or missing.
func (r *Reader) Bad() bool { return r.bad }

// Fail makes the reader bad, because the caller has found a value that is not allowed.
func (r *Reader) Fail() { r.bad, r.b = true, nil }

// Rest returns the bytes that have not been read.
func (r *Reader) Rest() []byte { return r.b }

// Uint reads an unsigned varint that fits into an int64.
func (r *Reader) Uint() int64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 || int64(v) < 0 {
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return int64(v)
}

// Uint31 reads a number that fits into an int32.
func (r *Reader) Uint31() int32 {
	v := r.Uint()
	if v > math.MaxInt32 {
		r.Fail()
		return 0
	}
	return int32(v)
}

// Int reads a signed varint.
func (r *Reader) Int() int64 {
	v, n := binary.Varint(r.b)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Within reads a signed number between lo and hi.
func (r *Reader) Within(lo, hi int64) int64 {
	v := r.Int()
	if v < lo || v > hi {
		r.Fail()
		return 0
	}
	return v
}

// Bytes reads n bytes, which share the memory of the payload.
func (r *Reader) Bytes(n int64) []byte {
	if n > int64(len(r.b)) {
		r.Fail()
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

// Count reads the number of elements that follow, each of at least size bytes.
func (r *Reader) Count(size int64) int64 {
	n := r.Uint()
	if n > int64(len(r.b))/size {
		r.Fail()
		return 0
	}
	return n
}
