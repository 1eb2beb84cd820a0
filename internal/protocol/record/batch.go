// Package record reads, checks, builds and converts Kafka's record batches. A [Batch] is a slice
// of a request or of a segment, and its methods read the fields without copying them.
// docs/reference/format/record-batch.md has the formats.
//
// The package has no goroutines and no global state. A [Codecs] value holds the compressors and
// their memory.
package record

import (
	"encoding/binary"
	"errors"
	"hash/crc32"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Sizes of the parts of a batch, in bytes.
const (
	// LogOverhead is the size of the base offset and the length, with which every batch and
	// every message of the old formats begins.
	LogOverhead = 12
	// HeaderSize is the size of the header of a v2 batch. The records follow it.
	HeaderSize = 61
	// PeekSize is how many bytes [Peek] and [Magic] need.
	PeekSize = 17
)

// Positions of the fields in a v2 header.
const (
	offBaseOffset      = 0
	offLength          = 8
	offLeaderEpoch     = 12
	offMagic           = 16
	offCRC             = 17
	offAttributes      = 21
	offLastOffsetDelta = 23
	offBaseTimestamp   = 27
	offMaxTimestamp    = 35
	offProducerID      = 43
	offProducerEpoch   = 51
	offBaseSequence    = 53
	offCount           = 57
)

// Bits of a v2 batch's attributes. Bits 0 to 2 are the codec, and 7 to 15 are unused.
const (
	attrCodec         = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	attrDeleteHorizon = 0x40
	attrReserved      = 0xff80
)

// Values of fields that do not apply.
const (
	NoTimestamp     int64 = -1
	NoProducerID    int64 = -1
	NoProducerEpoch int16 = -1
	NoSequence      int32 = -1
	NoLeaderEpoch   int32 = -1
)

// castagnoli is the polynomial of the CRC in the v2 format.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ErrShort is returned if the bytes end before the batch does. At the end of a segment or of a
// response to Fetch, this may be expected.
var ErrShort = errors.New("record: the bytes end inside a batch")

// TimestampType says whose clock gave a batch its timestamps.
type TimestampType int8

// Kafka's timestamp types (KIP-32). Messages of magic 0 have no timestamp.
const (
	NoTimestampType TimestampType = -1
	CreateTime      TimestampType = 0
	LogAppendTime   TimestampType = 1
)

// String returns Kafka's name for the type.
func (t TimestampType) String() string {
	switch t {
	case CreateTime:
		return "CreateTime"
	case LogAppendTime:
		return "LogAppendTime"
	}
	return "NoTimestampType"
}

// Batch is one v2 batch, header and records. Its methods need at least [HeaderSize] bytes, which
// [Next] guarantees. Check and Validate say whether the content is right.
type Batch []byte

// Peek returns the size in bytes of the batch or old message at the beginning of hdr, which may be
// more than hdr has. It returns [ErrShort] for fewer than [PeekSize] bytes, and CORRUPT_MESSAGE
// for an impossible length or magic.
func Peek(hdr []byte) (size int, err error) {
	if len(hdr) < PeekSize {
		return 0, ErrShort
	}
	length := int32(binary.BigEndian.Uint32(hdr[offLength:]))
	minimum := int32(HeaderSize - LogOverhead)
	switch m := int8(hdr[offMagic]); m {
	case 2:
	case 1:
		minimum = minV1
	case 0:
		minimum = minV0
	default:
		return 0, code.Errorf(code.CorruptMessage, "the batch at offset %d has magic %d; only 0, 1 and 2 exist",
			int64(binary.BigEndian.Uint64(hdr)), m)
	}
	if length < minimum {
		return 0, code.Errorf(code.CorruptMessage, "the batch at offset %d has a length of %d; with magic %d it is at least %d",
			int64(binary.BigEndian.Uint64(hdr)), length, int8(hdr[offMagic]), minimum)
	}
	return LogOverhead + int(length), nil
}

// Magic returns the magic of the batch or message at the beginning of b, or -1 if b is shorter than
// [PeekSize].
func Magic(b []byte) int8 {
	if len(b) < PeekSize {
		return -1
	}
	return int8(b[offMagic])
}

// Next returns the first v2 batch in b, and the bytes after it. It returns [ErrShort] if b is empty
// or ends inside the batch, and CORRUPT_MESSAGE if the header cannot be that of a v2 batch.
func Next(b []byte) (Batch, []byte, error) {
	size, err := Peek(b)
	if err != nil {
		return nil, b, err
	}
	if b[offMagic] != 2 {
		return nil, b, code.Errorf(code.CorruptMessage, "the batch at offset %d has magic %d; only magic 2 is allowed here",
			int64(binary.BigEndian.Uint64(b)), b[offMagic])
	}
	if len(b) < size {
		return nil, b, ErrShort
	}
	return Batch(b[:size:size]), b[size:], nil
}

// BaseOffset returns the offset that the first record had when the batch was written. Compaction
// may have removed that record.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b[offBaseOffset:])) }

// SetBaseOffset sets the base offset, which the CRC does not cover.
func (b Batch) SetBaseOffset(o int64) { binary.BigEndian.PutUint64(b[offBaseOffset:], uint64(o)) }

// Size returns the size of the batch in bytes, by its length field.
func (b Batch) Size() int {
	return LogOverhead + int(int32(binary.BigEndian.Uint32(b[offLength:])))
}

// LeaderEpoch returns the epoch of the leader that appended the batch, or [NoLeaderEpoch]
// (KIP-101).
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[offLeaderEpoch:])) }

// SetLeaderEpoch sets the leader epoch, which the CRC does not cover.
func (b Batch) SetLeaderEpoch(e int32) { binary.BigEndian.PutUint32(b[offLeaderEpoch:], uint32(e)) }

// Magic returns the magic, which is 2 for every batch from Next.
func (b Batch) Magic() int8 { return int8(b[offMagic]) }

// CRC returns the CRC32C in the header. It covers everything from the attributes on.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[offCRC:]) }

// Attributes returns the flags: codec, timestamp type, transactional, control, delete horizon.
func (b Batch) Attributes() int16 { return int16(binary.BigEndian.Uint16(b[offAttributes:])) }

// Codec returns how the records are compressed. Validate refuses the undefined values 5 to 7.
func (b Batch) Codec() Codec { return Codec(b[offAttributes+1] & attrCodec) }

// TimestampType reports whether the producer's or the broker's clock gave the timestamps.
func (b Batch) TimestampType() TimestampType {
	if b[offAttributes+1]&attrLogAppendTime != 0 {
		return LogAppendTime
	}
	return CreateTime
}

// IsTransactional reports whether the batch is part of a transaction (KIP-98).
func (b Batch) IsTransactional() bool { return b[offAttributes+1]&attrTransactional != 0 }

// IsControl reports whether the batch contains control records, which consumers do not see.
func (b Batch) IsControl() bool { return b[offAttributes+1]&attrControl != 0 }

// HasDeleteHorizon reports whether BaseTimestamp is the time from which the log cleaner may remove the
// batch's tombstones (KIP-534).
func (b Batch) HasDeleteHorizon() bool { return b[offAttributes+1]&attrDeleteHorizon != 0 }

// LastOffsetDelta returns the last offset minus the base offset.
func (b Batch) LastOffsetDelta() int32 {
	return int32(binary.BigEndian.Uint32(b[offLastOffsetDelta:]))
}

// LastOffset returns the last offset of the batch. Compaction may have removed its record.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset returns the offset after the batch.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// BaseTimestamp returns the timestamp from which the records' deltas count, in ms since 1970: that of
// the first record, or the delete horizon.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[offBaseTimestamp:])) }

// DeleteHorizon returns the delete horizon in ms since 1970, or [NoTimestamp].
func (b Batch) DeleteHorizon() int64 {
	if !b.HasDeleteHorizon() {
		return NoTimestamp
	}
	return b.BaseTimestamp()
}

// MaxTimestamp returns the greatest timestamp of the records, or the time of the append if the type is
// LogAppendTime, or [NoTimestamp].
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[offMaxTimestamp:])) }

// SetMaxTimestamp sets the timestamp type and the greatest timestamp, and updates the CRC. The records
// stay as they are: with LogAppendTime, readers use ts for all of them.
func (b Batch) SetMaxTimestamp(t TimestampType, ts int64) {
	if b.TimestampType() == t && b.MaxTimestamp() == ts {
		return
	}
	if t == LogAppendTime {
		b[offAttributes+1] |= attrLogAppendTime
	} else {
		b[offAttributes+1] &^= attrLogAppendTime
	}
	binary.BigEndian.PutUint64(b[offMaxTimestamp:], uint64(ts))
	b.Seal()
}

// SetLogAppendTime makes now, in ms since 1970, the timestamp of every record. It only changes the
// header.
func (b Batch) SetLogAppendTime(now int64) { b.SetMaxTimestamp(LogAppendTime, now) }

// ProducerID returns the id of the idempotent producer, or [NoProducerID].
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[offProducerID:])) }

// SetProducerID sets the producer id, and updates the CRC.
func (b Batch) SetProducerID(id int64) {
	if b.ProducerID() != id {
		binary.BigEndian.PutUint64(b[offProducerID:], uint64(id))
		b.Seal()
	}
}

// ProducerEpoch returns the epoch of the idempotent producer, or [NoProducerEpoch].
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[offProducerEpoch:])) }

// BaseSequence returns the sequence number of the first record, or [NoSequence].
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[offBaseSequence:])) }

// LastSequence returns the sequence number of the last record, or [NoSequence]. The number after 2^31-1
// is 0.
func (b Batch) LastSequence() int32 {
	s := b.BaseSequence()
	if s == NoSequence {
		return NoSequence
	}
	return AddSequence(s, b.LastOffsetDelta())
}

// AddSequence returns the sequence number n after s. Neither may be negative. The number after 2^31-1
// is 0.
func AddSequence(s, n int32) int32 { return int32((int64(s) + int64(n)) & 0x7fffffff) }

// Count returns the number of records. After compaction it can be less than LastOffsetDelta + 1, and
// even 0.
func (b Batch) Count() int32 { return int32(binary.BigEndian.Uint32(b[offCount:])) }

// Records returns the bytes after the header, which are compressed by Codec.
func (b Batch) Records() []byte { return b[HeaderSize:] }

// Seal computes and sets the CRC.
func (b Batch) Seal() {
	binary.BigEndian.PutUint32(b[offCRC:], crc32.Checksum(b[offAttributes:], castagnoli))
}

// Check returns a CORRUPT_MESSAGE error if the length or the CRC is wrong. It reads every byte,
// which is cheapest right after they arrived.
func (b Batch) Check() error {
	if len(b) < HeaderSize || b.Size() != len(b) {
		return b.badLength()
	}
	if sum := crc32.Checksum(b[offAttributes:], castagnoli); sum != b.CRC() {
		return code.Errorf(code.CorruptMessage, "the batch at offset %d has the wrong checksum: %08x, and %08x in its header",
			b.BaseOffset(), sum, b.CRC())
	}
	return nil
}

func (b Batch) badLength() error {
	if len(b) < HeaderSize {
		return code.Errorf(code.CorruptMessage, "a batch of %d bytes is too short for its header of %d", len(b), HeaderSize)
	}
	return code.Errorf(code.CorruptMessage, "the batch at offset %d has %d bytes by its length field, but there are %d",
		b.BaseOffset(), b.Size(), len(b))
}

// Origin says who wrote a batch, and therefore what it may contain.
type Origin int8

// Origins of batches.
const (
	// FromClient is a producer. Its batches begin at offset 0, have no gaps and no control
	// records.
	FromClient Origin = iota
	// FromCoordinator is a coordinator or the controller of this cluster, which may also write
	// control records.
	FromCoordinator
	// FromReplica is the log of this broker or of another replica. Compaction may have left gaps
	// and empty batches.
	FromReplica
)

// Validate checks the header for what o may write. It reads neither the records nor the CRC. Errors are
// INVALID_RECORD, as in Kafka, or CORRUPT_MESSAGE if the bytes are not one batch of magic 2.
func (b Batch) Validate(o Origin) error {
	if len(b) < HeaderSize || b.Size() != len(b) {
		return b.badLength()
	}
	attr := uint16(b.Attributes())
	delta, count := b.LastOffsetDelta(), b.Count()
	switch {
	case b.Magic() != 2:
		return code.Errorf(code.CorruptMessage, "the batch at offset %d has magic %d; only magic 2 is allowed here", b.BaseOffset(), b.Magic())
	case attr&attrCodec > uint16(Zstd):
		return code.Errorf(code.InvalidRecord, "the batch at offset %d has compression codec %d; only 0 to 4 exist", b.BaseOffset(), attr&attrCodec)
	case attr&attrReserved != 0 && o != FromReplica:
		return code.Errorf(code.InvalidRecord, "the batch at offset %d has attributes %#04x; only bits 0 to 6 are defined", b.BaseOffset(), attr)
	case delta < 0 || count < 0 || b.BaseOffset() < 0:
		return code.Errorf(code.InvalidRecord, "the batch at offset %d has last offset delta %d and %d records; neither can be negative", b.BaseOffset(), delta, count)
	case int64(count) > int64(delta)+1:
		return code.Errorf(code.InvalidRecord, "the batch at offset %d has %d records, but only %d offsets", b.BaseOffset(), count, int64(delta)+1)
	case b.ProducerID() < NoProducerID:
		return code.Errorf(code.InvalidRecord, "the batch at offset %d has producer id %d; it cannot be less than -1", b.BaseOffset(), b.ProducerID())
	case b.Codec() == None && int64(count)*minRecord > int64(len(b)-HeaderSize):
		return code.Errorf(code.InvalidRecord, "the batch at offset %d cannot have %d records in %d bytes", b.BaseOffset(), count, len(b)-HeaderSize)
	}
	if o == FromReplica {
		return nil
	}
	switch {
	case count == 0:
		return code.Errorf(code.InvalidRecord, "the batch has no records; send at least one")
	case count != delta+1:
		return code.Errorf(code.InvalidRecord, "the batch has %d records and last offset delta %d; a producer's offsets have no gaps", count, delta)
	case attr&attrDeleteHorizon != 0:
		return code.Errorf(code.InvalidRecord, "the batch has a delete horizon, which only the log cleaner may set")
	case b.ProducerID() >= 0 && b.ProducerEpoch() < 0:
		return code.Errorf(code.InvalidRecord, "the batch of producer %d has epoch %d; it cannot be negative", b.ProducerID(), b.ProducerEpoch())
	}
	if o == FromCoordinator {
		return nil
	}
	switch {
	case b.IsControl():
		return code.Errorf(code.InvalidRecord, "the batch has control records, which clients cannot write")
	case b.BaseOffset() != 0:
		return code.Errorf(code.InvalidRecord, "the batch begins at offset %d; a producer's batch begins at 0", b.BaseOffset())
	case b.ProducerID() >= 0 && b.BaseSequence() < 0:
		return code.Errorf(code.InvalidRecord, "the batch of producer %d has base sequence %d; it cannot be negative", b.ProducerID(), b.BaseSequence())
	case b.ProducerID() < 0 && b.IsTransactional():
		return code.Errorf(code.InvalidRecord, "the transactional batch has no producer id; call InitProducerId first")
	}
	return nil
}
