package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"
	"unsafe"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Limits of a Decoder. It checks them before it allocates memory.
const (
	// MaxArray is the maximum number of elements in an array.
	MaxArray = 1_000_000
	// MaxString is the maximum length of a string in bytes, as in Kafka.
	MaxString = math.MaxInt16
	// MaxTagBytes is the maximum total size of the tagged fields in a message that neither the schema nor package tagged has.
	MaxTagBytes = tagged.MaxPortableBytes

	// Decoding allocates at most budgetFactor bytes for each byte of the body, plus budgetBase. Writers of stored values go by
	// this limit, so it must stay the same as in older releases.
	budgetFactor = 6
	// requestFactor is the factor for a client's request. A partition in ShareFetch has 6 bytes in the frame, and 40 in memory.
	// With the allocator's overhead, a hostile frame costs at most 8 times its body plus 64 KiB.
	requestFactor = 7
	budgetBase    = 48 << 10
)

// DecodeError says which field of a message is invalid, and why.
type DecodeError struct {
	Field  string // path of the field, such as ProduceRequest.TopicData.Name
	Reason string
}

// Error names the field and the reason.
func (e *DecodeError) Error() string { return "wire: " + e.Field + ": " + e.Reason }

// Decoder decodes one message from an untrusted frame. It never panics and never reads past the frame. Its error is
// sticky: after the first one, every read returns a zero value.
//
// Decoded strings and byte slices alias the frame and must not be used after it is released. Clone what you keep
// (strings.Clone, bytes.Clone). Strings that are not valid UTF-8 have U+FFFD in place of invalid bytes, as in Kafka.
type Decoder struct {
	b       []byte
	off     int
	budget  int      // bytes that may still be allocated
	tags    int      // bytes of unknown tagged fields seen
	names   string   // paths of the fields of the message being read, one a line
	field   uint16   // line of the field being read
	flex    bool     // lengths are varints and tags follow structs (KIP-482)
	stored  bool     // only the size of b limits what it may contain
	present []string // memory for the next nullable strings
	err     *DecodeError
}

// NewDecoder returns a Decoder that reads b.
func NewDecoder(b []byte) Decoder {
	return Decoder{b: b, budget: budgetFactor*len(b) + budgetBase}
}

// NewRequestDecoder is NewDecoder for a request, which may take a little more memory.
func NewRequestDecoder(b []byte) Decoder {
	return Decoder{b: b, budget: requestFactor*len(b) + budgetBase}
}

// NewStoredDecoder returns a Decoder for bytes that a node of this cluster has encoded and committed. Append has no
// limits, and refusing such bytes would lose them, so this Decoder has none either. Each element still needs its bytes
// in b, so the memory is in proportion to b.
func NewStoredDecoder(b []byte) Decoder {
	return Decoder{b: b, budget: math.MaxInt, stored: true}
}

// Reset makes d read b from the start, with no error and a fresh budget.
func (d *Decoder) Reset(b []byte) { *d = NewDecoder(b) }

// Err returns the first error, or nil. Use it for requests and responses: like Kafka, it ignores bytes after the last
// field, which some clients send (confluentinc/librdkafka 5049).
func (d *Decoder) Err() error {
	if d.err == nil {
		return nil
	}
	return d.err
}

// Done returns the first error, or an error if there are bytes after the last field. Use it for stored records.
func (d *Decoder) Done() error {
	if d.err == nil && d.off < len(d.b) {
		d.field = 0
		d.fail("%d bytes are left after the last field", len(d.b)-d.off)
	}
	return d.Err()
}

// Rest returns the remaining bytes, which alias the frame.
func (d *Decoder) Rest() []byte { return d.b[d.off:] }

// open starts a message of the given version, and reports whether it can be decoded.
func (d *Decoder) open(names string, version, lo, hi int16, flex bool) bool {
	if d.err != nil {
		return false
	}
	d.names, d.field, d.flex = names, 0, flex
	if version < lo || version > hi {
		d.fail("version %d is not one of %d to %d", version, lo, hi)
		return false
	}
	return true
}

//go:noinline
func (d *Decoder) fail(format string, args ...any) {
	if d.err != nil {
		return
	}
	path, rest, _ := strings.Cut(d.names, "\n")
	for i := uint16(0); i < d.field; i++ {
		var line string
		line, rest, _ = strings.Cut(rest, "\n")
		if i == d.field-1 {
			path += "." + line
		}
	}
	d.err = &DecodeError{Field: path, Reason: fmt.Sprintf(format, args...)}
	d.off = len(d.b)
}

// take returns the next n bytes, or nil if there are fewer.
func (d *Decoder) take(n int) []byte {
	if n > len(d.b)-d.off {
		d.short(n)
		return nil
	}
	p := d.b[d.off : d.off+n : d.off+n]
	d.off += n
	return p
}

//go:noinline
func (d *Decoder) short(n int) {
	if d.err == nil {
		d.fail("%d bytes are needed and %d are left", n, len(d.b)-d.off)
	}
}

// spend takes n bytes from the budget, and reports whether that was possible.
func (d *Decoder) spend(n int) bool {
	if d.budget -= n; d.budget < 0 {
		d.fail("the message would take too many bytes of memory for %d bytes of frame", len(d.b))
		return false
	}
	return d.err == nil
}

// Bool reads a byte; any value except 0 is true.
func (d *Decoder) Bool() bool { return d.Int8() != 0 }

// Int8 reads a signed byte.
func (d *Decoder) Int8() int8 {
	if d.off >= len(d.b) {
		d.short(1)
		return 0
	}
	d.off++
	return int8(d.b[d.off-1])
}

// Int16 reads a big-endian signed number.
func (d *Decoder) Int16() int16 { return int16(d.Uint16()) }

// Uint16 reads a big-endian number.
func (d *Decoder) Uint16() uint16 {
	if p := d.take(2); p != nil {
		return binary.BigEndian.Uint16(p)
	}
	return 0
}

// Int32 reads a big-endian signed number.
func (d *Decoder) Int32() int32 { return int32(d.Uint32()) }

// Uint32 reads a big-endian number.
func (d *Decoder) Uint32() uint32 {
	if p := d.take(4); p != nil {
		return binary.BigEndian.Uint32(p)
	}
	return 0
}

// Int64 reads a big-endian signed number.
func (d *Decoder) Int64() int64 {
	if p := d.take(8); p != nil {
		return int64(binary.BigEndian.Uint64(p))
	}
	return 0
}

// Float64 reads a big-endian IEEE 754 number.
func (d *Decoder) Float64() float64 { return math.Float64frombits(uint64(d.Int64())) }

// UUID reads 16 bytes.
func (d *Decoder) UUID() (u UUID) {
	if p := d.take(16); p != nil {
		u = UUID(p)
	}
	return u
}

// Uvarint reads an unsigned varint of at most 5 bytes and 32 bits.
func (d *Decoder) Uvarint() uint32 {
	var x uint32
	for i := 0; i < 5; i++ {
		if d.off >= len(d.b) {
			d.short(1)
			return 0
		}
		c := d.b[d.off]
		d.off++
		if i == 4 && c > 0x0f {
			break
		}
		x |= uint32(c&0x7f) << (7 * i)
		if c < 0x80 {
			return x
		}
	}
	d.fail("a varint is longer than 5 bytes or 32 bits")
	return 0
}

// Uvarint64 reads an unsigned varint of at most 10 bytes and 64 bits.
func (d *Decoder) Uvarint64() uint64 {
	var x uint64
	for i := 0; i < 10; i++ {
		if d.off >= len(d.b) {
			d.short(1)
			return 0
		}
		c := d.b[d.off]
		d.off++
		if i == 9 && c > 1 {
			break
		}
		x |= uint64(c&0x7f) << (7 * i)
		if c < 0x80 {
			return x
		}
	}
	d.fail("a varint is longer than 10 bytes or 64 bits")
	return 0
}

// Str reads a string that is not null.
func (d *Decoder) Str() string {
	s, _ := d.str(d.flex, false)
	return s
}

// NullStr reads a string; nil is null, which is an error unless nullable.
func (d *Decoder) NullStr(nullable bool) *string { return d.strp(d.flex, nullable) }

// classicNullStr reads a string whose length is an int16 even in a flexible message.
func (d *Decoder) classicNullStr(nullable bool) *string { return d.strp(false, nullable) }

func (d *Decoder) strp(flex, nullable bool) *string {
	s, ok := d.str(flex, nullable)
	if !ok || !d.spend(int(unsafe.Sizeof(s))) {
		return nil
	}
	if len(d.present) > 0 {
		p := &d.present[0]
		*p, d.present = s, d.present[1:]
		return p
	}
	present := s // only this one is on the heap
	return &present
}

// str reads a string; ok is false if it is null or invalid.
func (d *Decoder) str(flex, nullable bool) (s string, ok bool) {
	var n int
	if flex {
		n = int(d.Uvarint()) - 1
	} else {
		n = int(d.Int16())
	}
	switch {
	case d.err != nil:
		return "", false
	case n == -1 && nullable:
		return "", false
	case n == -1:
		d.fail("it must not be null in this version")
		return "", false
	case n < 0 || n > MaxString && !d.stored:
		d.fail("its length %d is not one of 0 to %d", n, MaxString)
		return "", false
	}
	p := d.take(n)
	if d.err != nil || n == 0 {
		return "", d.err == nil
	}
	if !utf8.Valid(p) {
		return d.replaced(p)
	}
	return unsafe.String(&p[0], n), true
}

// Bytes reads bytes that are not null.
func (d *Decoder) Bytes() []byte { return d.NullBytes(false) }

// NullBytes reads bytes; nil is null, which is an error unless nullable.
func (d *Decoder) NullBytes(nullable bool) []byte {
	var n int
	if d.flex {
		n = int(d.Uvarint()) - 1
	} else {
		n = int(d.Int32())
	}
	switch {
	case d.err != nil:
		return nil
	case n == -1 && nullable:
		return nil
	case n == -1:
		d.fail("it must not be null in this version")
		return nil
	case n < 0:
		d.fail("its length %d is negative", n)
		return nil
	}
	return d.take(n)
}

// array reads the number of elements of an array, and takes their memory from the budget. Each element has at
// least wire bytes in the frame and mem bytes in memory. It returns -1 for null and after an error.
func (d *Decoder) array(wire int, mem uintptr, nullable bool) int {
	var n int
	if d.flex {
		n = int(d.Uvarint()) - 1
	} else {
		n = int(d.Int32())
	}
	switch {
	case d.err != nil:
		return -1
	case n == -1 && nullable:
		return -1
	case n == -1:
		d.fail("it must not be null in this version")
		return -1
	case n < 0:
		d.fail("its count %d is negative", n)
		return -1
	case n > MaxArray && !d.stored:
		d.fail("its count %d is more than %d", n, MaxArray)
		return -1
	case n*wire > len(d.b)-d.off:
		d.fail("its %d elements need %d bytes and %d are left", n, n*wire, len(d.b)-d.off)
		return -1
	}
	if !d.spend(n * int(mem)) {
		return -1
	}
	return n
}

func (d *Decoder) int8s(nullable bool) []int8 {
	n := d.array(1, 1, nullable)
	if n < 0 {
		return nil
	}
	a := make([]int8, n)
	for i := range a {
		a[i] = d.Int8()
	}
	return a
}

func (d *Decoder) int16s(nullable bool) []int16 {
	n := d.array(2, 2, nullable)
	if n < 0 {
		return nil
	}
	a := make([]int16, n)
	for i := range a {
		a[i] = d.Int16()
	}
	return a
}

func (d *Decoder) int32s(nullable bool) []int32 {
	n := d.array(4, 4, nullable)
	if n < 0 {
		return nil
	}
	a := make([]int32, n)
	for i := range a {
		a[i] = d.Int32()
	}
	return a
}

func (d *Decoder) int64s(nullable bool) []int64 {
	n := d.array(8, 8, nullable)
	if n < 0 {
		return nil
	}
	a := make([]int64, n)
	for i := range a {
		a[i] = d.Int64()
	}
	return a
}

func (d *Decoder) uuids(nullable bool) []UUID {
	n := d.array(16, 16, nullable)
	if n < 0 {
		return nil
	}
	a := make([]UUID, n)
	for i := range a {
		a[i] = d.UUID()
	}
	return a
}

func (d *Decoder) strings(nullable bool) []string {
	wire := 2
	if d.flex {
		wire = 1
	}
	n := d.array(wire, unsafe.Sizeof(""), nullable)
	if n < 0 {
		return nil
	}
	a := make([]string, n)
	for i := range a {
		if a[i] = d.Str(); d.err != nil {
			return nil
		}
	}
	return a
}

// some reads the byte before a nullable struct that takes mem bytes in memory, and reports whether
// the struct follows.
func (d *Decoder) some(mem uintptr, nullable bool) bool {
	if d.Int8() >= 0 {
		return d.err == nil && d.spend(int(mem))
	}
	if !nullable {
		d.fail("it must not be null in this version")
	}
	return false
}
