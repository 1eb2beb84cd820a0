package types

import "unsafe"

// Putting a number or a string in an interface allocates, which costs more than parsing it. This file avoids most of
// those allocations, and is the only one in SQL that needs package unsafe.
//
// An interface that holds a number or a string is two words: its type, and a pointer to a copy of the value. boxAt
// stores a pointer of its own there. That is sound, because:
//
//   - nothing writes through that pointer, and this file writes each value once, before it boxes it;
//   - the garbage collector keeps a whole object alive for a pointer to any part of it, and the store has the type
//     unsafe.Pointer, so it has a write barrier;
//   - package reflect makes the same interfaces for the elements of an array that is itself in an interface.
//
// TestBoxedValuesAreOrdinaryOnes in package format fails if a release of Go changes the layout.

// SmallInteger is the highest number that Go puts in an interface without an allocation.
const SmallInteger = 255

// slabSize is how many values share an allocation. It is small, because a value that a query keeps holds on to all.
const slabSize = 8

// Slab boxes values several at a time.
type Slab[T int32 | int64 | float64] struct {
	values *[slabSize]T
	used   int
}

// Box is any(v).
func (s *Slab[T]) Box(v T) any {
	if s.values == nil || s.used == slabSize {
		s.values, s.used = new([slabSize]T), 0
	}

	at := &s.values[s.used]
	*at = v
	s.used++
	return boxAt(at)
}

// boxAt is any(*p) without the copy, so *p must never change again.
func boxAt[T int32 | int64 | float64 | string](p *T) any {
	var zero T
	var v any = zero // a zero value needs no allocation
	(*[2]unsafe.Pointer)(unsafe.Pointer(&v))[1] = unsafe.Pointer(p)
	return v
}

// BoxString is any(string(text)), with one allocation instead of two if the text is short.
func BoxString(text []byte) any {
	switch {
	case len(text) == 0:
		return ""
	case len(text) <= 16:
		b := new(struct {
			s    string
			data [16]byte
		})
		b.s = unsafe.String(&b.data[0], copy(b.data[:], text))
		return boxAt(&b.s)
	case len(text) <= 48:
		b := new(struct {
			s    string
			data [48]byte
		})
		b.s = unsafe.String(&b.data[0], copy(b.data[:], text))
		return boxAt(&b.s)
	}
	return string(text)
}

// Touch reads a byte of the memory that a value or the state of an aggregate refers to, which brings that into the processor's
// cache. The caller must use the result, or the compiler drops the read.
func Touch(v any) byte {
	switch v := v.(type) {
	case string:
		if len(v) > 0 {
			return v[0]
		}
	case []byte:
		if len(v) > 0 {
			return v[0]
		}
	}

	if data := (*[2]*byte)(unsafe.Pointer(&v))[1]; data != nil {
		return *data
	}
	return 0
}
