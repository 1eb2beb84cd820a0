package record

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Positions of the fields in a message of the old formats. Magic 1 has a timestamp of 8 bytes
// between the attributes and the length of the key.
const (
	msgCRC        = 12
	msgMagic      = 16
	msgAttributes = 17
	msgTimestamp  = 18
	msgBody       = 18 // magic 0; 26 in magic 1
)

// The least value of a message's length field: CRC, magic, attributes, the lengths of key and
// value, and in magic 1 a timestamp.
const (
	minV0 = 4 + 1 + 1 + 4 + 4
	minV1 = minV0 + 8
)

// message is a message of magic 0 or 1 whose CRC and lengths are right.
type message struct {
	offset     int64
	timestamp  int64
	magic      int8
	attributes byte
	key, value []byte
}

func (m *message) codec() Codec { return Codec(m.attributes & attrCodec) }

func (m *message) timestampType() TimestampType {
	switch {
	case m.magic == 0:
		return NoTimestampType
	case m.attributes&attrLogAppendTime != 0:
		return LogAppendTime
	}
	return CreateTime
}

// nextMessage returns the first message in b.
func nextMessage(b []byte, m *message) (rest []byte, err error) {
	size, err := Peek(b)
	if err != nil {
		return nil, err
	}
	m.offset = int64(binary.BigEndian.Uint64(b))
	m.magic = int8(b[msgMagic])
	if m.magic > 1 {
		return nil, code.Errorf(code.InvalidRecord, "message set: a batch of magic %d follows messages of magic 0 or 1; use the same magic for all records of a partition", m.magic)
	}
	if len(b) < size {
		return nil, ErrShort
	}
	b, rest = b[:size:size], b[size:]
	if sum, want := crc32.ChecksumIEEE(b[msgMagic:]), binary.BigEndian.Uint32(b[msgCRC:]); sum != want {
		return nil, code.Errorf(code.CorruptMessage, "the message at offset %d has the wrong checksum: %08x, and %08x in its header", m.offset, sum, want)
	}
	m.attributes = b[msgAttributes]
	m.timestamp = NoTimestamp
	b = b[msgBody:]
	if m.magic == 1 {
		m.timestamp = int64(binary.BigEndian.Uint64(b))
		b = b[8:]
	}
	var ok bool
	if m.key, b, ok = int32Bytes(b); ok {
		m.value, b, ok = int32Bytes(b)
	}
	if !ok || len(b) != 0 {
		return nil, code.Errorf(code.CorruptMessage, "the message at offset %d has %d bytes, which the lengths of its key and value do not match", m.offset, size)
	}
	return rest, nil
}

// int32Bytes reads a length of 4 bytes and so many bytes. A length of -1 gives nil.
func int32Bytes(b []byte) (v, rest []byte, ok bool) {
	if len(b) < 4 {
		return nil, nil, false
	}
	n := int32(binary.BigEndian.Uint32(b))
	b = b[4:]
	if n == -1 {
		return nil, b, true
	}
	if n < 0 || int(n) > len(b) {
		return nil, nil, false
	}
	return b[:n:n], b[n:], true
}

// MessageIter iterates over the records of a message set of magic 0 or 1, including those in
// compressed messages. All CRCs must be right, all messages must have the same magic, and there may
// be only one level of compression.
type MessageIter struct {
	b      []byte // outer messages
	codecs *Codecs
	limit  int

	inner     []byte // messages in the compressed message that is being read
	buf       *Buffer
	wrapper   message
	innerBase int64 // added to inner offsets

	magic int8
	codec Codec
	time  TimestampType
	err   error
}

// Messages returns an iterator over the message set b. c decompresses its messages, to at most
// limit bytes together. The caller closes the iterator.
func Messages(b []byte, c *Codecs, limit int) MessageIter {
	return MessageIter{b: b, codecs: c, limit: limit, magic: Magic(b)}
}

// Magic returns the magic of the set, or -1 if the set is too short.
func (it *MessageIter) Magic() int8 { return it.magic }

// Codec returns the codec of the last compressed message, or None.
func (it *MessageIter) Codec() Codec { return it.codec }

// TimestampType returns the timestamp type of the last record, which may be that of the compressed
// message around it.
func (it *MessageIter) TimestampType() TimestampType { return it.time }

// Next reads the next record into r. Its bytes are part of the set, or are valid until the next
// call if the record was compressed. Next returns false at the end and after an error.
func (it *MessageIter) Next(r *Record) bool {
	if it.err != nil {
		return false
	}
	for {
		if it.buf != nil {
			if len(it.inner) > 0 {
				return it.nextInner(r)
			}
			it.Close()
		}
		if len(it.b) == 0 {
			return false
		}
		var m message
		if it.b, it.err = it.cut(it.b, &m); it.err != nil {
			return false
		}
		if m.codec() == None {
			it.time = m.timestampType()
			*r = Record{Offset: m.offset, Timestamp: m.timestamp, Key: m.key, Value: m.value}
			return true
		}
		if it.err = it.open(m); it.err != nil {
			return false
		}
	}
}

// Err returns the error that ended the iteration, or nil.
func (it *MessageIter) Err() error { return it.err }

// Close releases the iterator's memory.
func (it *MessageIter) Close() {
	if it.buf != nil {
		it.buf.Release()
		it.buf, it.inner = nil, nil
	}
}

// cut is nextMessage with the rules of this iterator.
func (it *MessageIter) cut(b []byte, m *message) ([]byte, error) {
	rest, err := nextMessage(b, m)
	switch {
	case err == ErrShort:
		return nil, code.Errorf(code.CorruptMessage, "message set: the last message ends after %d bytes; send complete messages", len(b))
	case err != nil:
		return nil, err
	case m.magic != it.magic:
		return nil, code.Errorf(code.InvalidRecord, "message set: a message of magic %d follows one of magic %d; use the same magic for all records of a partition", m.magic, it.magic)
	}
	return rest, nil
}

// open decompresses a message.
func (it *MessageIter) open(m message) error {
	codec := m.codec()
	if codec > LZ4 {
		return code.Errorf(code.UnsupportedCompressionType, "the message at offset %d is compressed with %s, which does not exist in magic %d; use gzip, snappy or lz4, or batches of magic 2", m.offset, codec, m.magic)
	}
	if m.value == nil {
		return code.Errorf(code.InvalidRecord, "the message at offset %d is compressed with %s, but has no value", m.offset, codec)
	}
	if it.codecs == nil {
		return code.Errorf(code.UnsupportedCompressionType, "the message at offset %d is compressed with %s, which cannot be read here", m.offset, codec)
	}
	buf, err := it.codecs.Decompress(m.value, codec, m.magic, it.limit)
	if err != nil {
		return err
	}
	it.limit -= len(buf.Bytes())
	it.buf, it.inner, it.wrapper, it.codec = buf, buf.Bytes(), m, codec
	if len(it.inner) == 0 {
		return code.Errorf(code.InvalidRecord, "the message at offset %d is compressed with %s, but contains no messages", m.offset, codec)
	}
	it.innerBase = 0
	if m.magic == 1 {
		last, err := lastOffset(it.inner)
		if err != nil {
			return err
		}
		it.innerBase = m.offset - last
	}
	return nil
}

func (it *MessageIter) nextInner(r *Record) bool {
	var m message
	if it.inner, it.err = it.cut(it.inner, &m); it.err != nil {
		return false
	}
	if m.codec() != None {
		it.err = code.Errorf(code.InvalidRecord, "the message at offset %d contains another compressed message", it.wrapper.offset)
		return false
	}
	*r = Record{Offset: it.innerBase + m.offset, Timestamp: m.timestamp, Key: m.key, Value: m.value}
	// With LogAppendTime, the timestamp of the outer message applies to all inner ones (KIP-32).
	if it.time = it.wrapper.timestampType(); it.time == LogAppendTime {
		r.Timestamp = it.wrapper.timestamp
	}
	return true
}

// lastOffset returns the offset of the last message in the set. In magic 1 the inner offsets count
// up to it, and it has the offset of the outer message (KIP-31).
func lastOffset(b []byte) (int64, error) {
	var last int64
	for len(b) > 0 {
		size, err := Peek(b)
		if err != nil || size > len(b) {
			return 0, code.Errorf(code.CorruptMessage, "message set: the last message in a compressed message is incomplete")
		}
		last = int64(binary.BigEndian.Uint64(b))
		b = b[size:]
	}
	return last, nil
}

// appendMessage appends a message of magic 0 or 1.
func appendMessage(dst []byte, magic int8, attributes byte, offset, timestamp int64, key, value []byte) []byte {
	at := len(dst)
	dst = appendMessageHead(dst, magic, attributes, offset, timestamp, key)
	dst = appendInt32Bytes(dst, value)
	sealMessage(dst[at:])
	return dst
}

// appendMessageHead appends a message up to its key. Length and CRC are not set.
func appendMessageHead(dst []byte, magic int8, attributes byte, offset, timestamp int64, key []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(offset))
	dst = append(dst, 0, 0, 0, 0, 0, 0, 0, 0, byte(magic), attributes)
	if magic == 1 {
		dst = binary.BigEndian.AppendUint64(dst, uint64(timestamp))
	}
	return appendInt32Bytes(dst, key)
}

// sealMessage sets the length and the CRC of the message m.
func sealMessage(m []byte) {
	binary.BigEndian.PutUint32(m[offLength:], uint32(len(m)-LogOverhead))
	binary.BigEndian.PutUint32(m[msgCRC:], crc32.ChecksumIEEE(m[msgMagic:]))
}

func appendInt32Bytes(dst, v []byte) []byte {
	if v == nil {
		return append(dst, 0xff, 0xff, 0xff, 0xff)
	}
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(v)))
	return append(dst, v...)
}

// messageSize returns how many bytes appendMessage appends.
func messageSize(magic int8, key, value []byte) int {
	n := LogOverhead + minV0 + len(key) + len(value)
	if magic == 1 {
		n += 8
	}
	return n
}
