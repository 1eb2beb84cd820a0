package record

import "github.com/klamm/klamm/internal/foundation/code"

// minRecord is the least size of a record: length, attributes, two deltas, two lengths and the
// number of headers have at least a byte each.
const minRecord = 7

// Record is one record of a batch or of an old message set. Its bytes are part of what it was read
// from.
type Record struct {
	// Offset is the offset in the log.
	Offset int64
	// Timestamp is in ms since 1970, or NoTimestamp.
	Timestamp int64
	// Key and Value are nil if they are null.
	Key, Value []byte
	// Headers are encoded. Headers.Iter decodes them.
	Headers Headers
}

// Header is a header of a record. Value is nil if it is null.
type Header struct {
	Key   []byte
	Value []byte
}

// Headers are the encoded headers of a v2 record: their number as a varint, and a key and a value
// for each. Empty means none.
type Headers []byte

// Len returns the number of headers.
func (h Headers) Len() int {
	n, _ := varint(h)
	return int(max(n, 0))
}

// Iter returns an iterator over the headers.
func (h Headers) Iter() HeaderIter {
	n, w := varint(h)
	return HeaderIter{left: n, b: h[w:]}
}

// HeaderIter iterates over the headers of a record without allocating.
type HeaderIter struct {
	left int32
	b    []byte
}

// Next returns the next header, or false at the end or if the bytes are malformed. The header is
// part of the record.
func (it *HeaderIter) Next() (Header, bool) {
	if it.left <= 0 {
		return Header{}, false
	}
	k, rest, ok := lengthBytes(it.b)
	if !ok || k == nil {
		return Header{}, false
	}
	v, rest, ok := lengthBytes(rest)
	if !ok {
		return Header{}, false
	}
	it.b = rest
	it.left--
	return Header{Key: k, Value: v}, true
}

// AppendHeaders appends the encoded hs to dst, for Record.Headers. Without headers it appends nothing.
func AppendHeaders(dst []byte, hs ...Header) Headers {
	if len(hs) == 0 {
		return dst
	}
	dst = appendVarint(dst, int32(len(hs)))
	for _, h := range hs {
		dst = appendVarint(dst, int32(len(h.Key)))
		dst = append(dst, h.Key...)
		dst = appendNullable(dst, h.Value)
	}
	return dst
}

// lengthBytes reads a length and so many bytes. A length of -1 gives nil.
func lengthBytes(b []byte) (v, rest []byte, ok bool) {
	n, w := varint(b)
	if w == 0 || n < -1 || int(n) > len(b)-w {
		return nil, nil, false
	}
	b = b[w:]
	if n == -1 {
		return nil, b, true
	}
	return b[:n:n], b[n:], true
}

func appendNullable(dst, v []byte) []byte {
	if v == nil {
		return append(dst, 1)
	}
	dst = appendVarint(dst, int32(len(v)))
	return append(dst, v...)
}

// Iter iterates over the records of a batch. It allocates nothing for uncompressed batches. For
// compressed ones it keeps the decompressed bytes until Close.
//
// It returns an error if the records violate the format: lengths that do not fit, offsets that do
// not increase or are outside the batch, headers without a key, another number of records than the
// header says, or bytes after the last record.
type Iter struct {
	b          []byte
	buf        *Buffer
	base       int64
	baseTime   int64
	appendTime int64
	logAppend  bool
	left       int32
	prev       int32
	last       int32
	largest    int32 // greatest size of a record; 0 means no limit
	err        error
}

// Iter returns an iterator over the records of the batch, which must have passed Validate. c
// decompresses them, to at most limit bytes. For uncompressed batches, c may be nil and limit is
// ignored. The caller closes the iterator.
func (b Batch) Iter(c *Codecs, limit int) Iter {
	it := Iter{
		b: b.Records(), base: b.BaseOffset(), baseTime: b.BaseTimestamp(),
		appendTime: b.MaxTimestamp(), logAppend: b.TimestampType() == LogAppendTime,
		left: b.Count(), prev: -1, last: b.LastOffsetDelta(),
	}
	if codec := b.Codec(); codec != None && (it.left != 0 || len(it.b) != 0) {
		if c == nil {
			it.err = code.Errorf(code.UnsupportedCompressionType, "the batch at offset %d is compressed with %s, which cannot be read here", it.base, codec)
			return it
		}
		it.buf, it.err = c.Decompress(it.b, codec, 2, limit)
		if it.err != nil {
			return it
		}
		it.b = it.buf.Bytes()
	}
	if it.left < 0 || int64(it.left)*minRecord > int64(len(it.b)) {
		it.err = code.Errorf(code.InvalidRecord, "the batch at offset %d cannot have %d records in %d bytes", it.base, it.left, len(it.b))
	}
	return it
}

// Decompressed returns the decompressed records of a compressed batch. They are valid until Close.
func (it *Iter) Decompressed() []byte {
	if it.buf == nil {
		return nil
	}
	return it.buf.Bytes()
}

// unportable reports whether some clients cannot decompress the batch. It is valid until Close.
func (it *Iter) unportable() bool { return it.buf != nil && it.buf.unportable }

// Detached returns an iterator over a copy of the remaining records. They stay valid, and it needs no Close.
func (it *Iter) Detached() Iter {
	detached := *it
	detached.b, detached.buf = append([]byte(nil), it.b...), nil
	return detached
}

// Next reads the next record into r. Its bytes are part of the batch, or are valid until Close if
// the batch is compressed. Next returns false at the end and after an error.
func (it *Iter) Next(r *Record) bool {
	if it.err != nil {
		return false
	}
	if it.left == 0 {
		if len(it.b) != 0 {
			it.err = code.Errorf(code.InvalidRecord, "the batch at offset %d has %d bytes after its last record", it.base, len(it.b))
		}
		return false
	}
	size, w := varint(it.b)
	if w == 0 || size < minRecord-1 || int(size) > len(it.b)-w {
		return it.fail("length")
	}
	if it.largest > 0 && size > it.largest {
		it.err = code.Errorf(code.InvalidRecord, "the batch at offset %d has a record of %d bytes, more than max.decompressed.message.bytes=%d", it.base, size, it.largest)
		return false
	}
	b := it.b[w : w+int(size)]
	it.b = it.b[w+int(size):]
	it.left--

	b = b[1:] // the attributes, which are unused
	dt, w := varlong(b)
	if w == 0 {
		return it.fail("timestamp delta")
	}
	b = b[w:]
	do, w := varint(b)
	if w == 0 {
		return it.fail("offset delta")
	}
	if do <= it.prev || do > it.last {
		return it.fail("offset delta out of order")
	}
	it.prev = do
	b = b[w:]
	var ok bool
	if r.Key, b, ok = lengthBytes(b); !ok {
		return it.fail("key length")
	}
	if r.Value, b, ok = lengthBytes(b); !ok {
		return it.fail("value length")
	}
	if len(b) == 1 && b[0] == 0 {
		r.Headers = nil
	} else if r.Headers = Headers(b); !checkHeaders(b) {
		return it.fail("headers")
	}
	r.Offset = it.base + int64(do)
	if it.logAppend {
		r.Timestamp = it.appendTime
	} else {
		r.Timestamp = it.baseTime + dt
	}
	return true
}

// Check returns the error that a loop over Next would end with. It must be the first call, and is
// several times faster.
func (it *Iter) Check() error {
	if it.err == nil && (it.largest == 0 || it.largest >= largestReadable) && readable(it.b, it.left) {
		it.b, it.left = nil, 0
	}
	var r Record
	for it.Next(&r) {
	}
	return it.err
}

// largestReadable is the greatest size of a record that readable accepts.
const largestReadable = 1<<13 - 1

// readable reports whether b consists of exactly count records with the offset deltas 0, 1, 2 and
// so on, none larger than largestReadable. It accepts only the usual encoding, so false does not
// mean that the records are malformed.
func readable(b []byte, count int32) bool {
	at := 0
	for i := range count {
		size, p := smallVarint(b, at)
		end := p + int(size)
		if size < minRecord-1 || end > len(b) {
			return false
		}
		p++ // the attributes have no meaning
		time := p
		for p < end && b[p] >= 0x80 {
			p++
		}
		if p > time+8 { // 9 bytes always fit into 64 bits, 10 may not
			return false
		}
		delta, p := smallVarint(b, p+1)
		if delta != i {
			return false
		}
		key, p := smallVarint(b, p)
		p += max(int(key), 0)
		value, p := smallVarint(b, p)
		p += max(int(value), 0)
		switch {
		case key < -1 || value < -1 || p >= end:
			return false
		case p == end-1 && b[p] == 0: // no headers
		case !checkHeaders(b[p:end]):
			return false
		}
		at = end
	}
	return at == len(b)
}

// smallVarint reads a zigzag varint of one or two bytes at b[p:], and returns the position after
// it. v is -2, which is not a valid length, if the varint is longer, or if only one byte is left,
// because no record ends with a length.
func smallVarint(b []byte, p int) (v int32, end int) {
	if p+1 >= len(b) {
		return -2, p
	}
	u := uint32(b[p])
	if u < 0x80 {
		return int32(u>>1) ^ -int32(u&1), p + 1
	}
	u = u&0x7f | uint32(b[p+1])<<7
	if u >= 1<<14 {
		return -2, p
	}
	return int32(u>>1) ^ -int32(u&1), p + 2
}

// Err returns the error that ended the iteration, or nil. It is INVALID_RECORD for malformed
// records, or an error of Codecs.Decompress.
func (it *Iter) Err() error { return it.err }

// Close releases the iterator's memory. The records must no longer be used.
func (it *Iter) Close() {
	if it.buf != nil {
		it.buf.Release()
		it.buf = nil
	}
}

func (it *Iter) fail(what string) bool {
	it.err = code.Errorf(code.InvalidRecord, "the batch at offset %d has a malformed record after offset delta %d: %s", it.base, it.prev, what)
	return false
}

// Each calls f for every record of the batch, and stops at the first error. The record is valid
// during the call. The arguments are those of Iter.
func (b Batch) Each(c *Codecs, limit int, f func(Record) error) error {
	it := b.Iter(c, limit)
	defer it.Close()
	var r Record
	for it.Next(&r) {
		if err := f(r); err != nil {
			return err
		}
	}
	return it.Err()
}

// checkHeaders reports whether b is one well-formed list of headers.
func checkHeaders(b []byte) bool {
	n, w := varint(b)
	if w == 0 || n < 0 || int64(n)*2 > int64(len(b)-w) {
		return false
	}
	b = b[w:]
	for ; n > 0; n-- {
		if size := shortHeader(b); size > 0 {
			b = b[size:]
			continue
		}

		k, rest, ok := lengthBytes(b)
		if !ok || k == nil {
			return false
		}
		if _, b, ok = lengthBytes(rest); !ok {
			return false
		}
	}
	return len(b) == 0
}

// shortHeader returns the size of the header that b begins with, if its key and its value have at most 63 bytes each.
// Otherwise, and for a malformed one, it returns 0.
func shortHeader(b []byte) int {
	const longOrNegative = 0x81 // bits in the first byte of a varint

	if len(b) == 0 || b[0]&longOrNegative != 0 {
		return 0
	}

	value := 1 + int(b[0]>>1)
	if value >= len(b) || b[value]&longOrNegative != 0 {
		return 0
	}

	size := value + 1 + int(b[value]>>1)
	if size > len(b) {
		return 0
	}
	return size
}
