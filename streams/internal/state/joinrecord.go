package state

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	// recordHeaderBytes is for the checksum, the length of the key and the length of the value.
	recordHeaderBytes = 12
	// recordIDBytes is for the time and the sequence number, which follow the key.
	recordIDBytes = 12
)

// JoinRecord is a record that a join keeps. In the changelog, its key ends with the time and the sequence number.
type JoinRecord struct {
	Key, Value []byte
	Time       int64 // in ms since 1970
	Sequence   uint32
}

// encodedRecord is a JoinRecord as a run file has it.
type encodedRecord []byte

// appendRecord encodes a record for an offset in a file.
func appendRecord(dst []byte, r JoinRecord, file uint64, offset int64) []byte {
	start := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Key)))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(r.Value)))
	dst = append(dst, r.Key...)
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Time))
	dst = binary.BigEndian.AppendUint32(dst, r.Sequence)
	dst = append(dst, r.Value...)

	binary.BigEndian.PutUint32(dst[start:], encodedRecord(dst[start:]).checksum(file, offset))
	return dst
}

// firstRecord returns the record that data begins with, or nil if it is incomplete.
func firstRecord(data []byte) encodedRecord {
	if len(data) < recordHeaderBytes {
		return nil
	}

	keyBytes, valueBytes := binary.BigEndian.Uint32(data[4:]), binary.BigEndian.Uint32(data[8:])
	size := recordHeaderBytes + int64(keyBytes) + recordIDBytes + int64(valueBytes)
	if size > int64(len(data)) {
		return nil
	}
	return data[:size:size]
}

// checksum also covers the record's place, so that a file that was swapped for another counts as damaged.
func (e encodedRecord) checksum(file uint64, offset int64) uint32 {
	return crc32.Update(uint32(file*0x9e3779b1)+uint32(offset), castagnoli(), e[4:])
}

func (e encodedRecord) isIntact(file uint64, offset int64) bool {
	return e != nil && binary.BigEndian.Uint32(e) == e.checksum(file, offset)
}

func (e encodedRecord) decode() JoinRecord {
	id := recordHeaderBytes + int(binary.BigEndian.Uint32(e[4:]))
	return JoinRecord{
		Key:      e[recordHeaderBytes:id:id],
		Time:     int64(binary.BigEndian.Uint64(e[id:])),
		Sequence: binary.BigEndian.Uint32(e[id+8:]),
		Value:    e[id+recordIDBytes:],
	}
}

// changelogEntry returns the record as the changelog has it.
func (e encodedRecord) changelogEntry() Entry {
	r := e.decode()
	end := len(e) - len(r.Value)
	return Entry{Key: e[recordHeaderBytes:end:end], Value: r.Value, Timestamp: r.Time}
}

// castagnoli returns the table of CRC-32C, which the library builds on first use.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
