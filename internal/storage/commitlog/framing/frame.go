// Package framing has the encoding that the small files of a log directory share: frames with a checksum, whose payloads
// consist of varints. docs/reference/format/journal.md has the format.
package framing

import (
	"encoding/binary"
	"hash/crc32"
)

// HeadSize is the size of what precedes a frame's payload: its length and its checksum.
const HeadSize = 8

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of b.
func Checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// UpdateChecksum returns the CRC-32C of the bytes that have the checksum sum, followed by b.
func UpdateChecksum(sum uint32, b []byte) uint32 { return crc32.Update(sum, castagnoli, b) }

// Append appends a frame whose payload is kind and what fill appends.
func Append(b []byte, kind byte, fill func([]byte) []byte) []byte {
	at := len(b)
	b = append(b, 0, 0, 0, 0, 0, 0, 0, 0, kind)
	if fill != nil {
		b = fill(b)
	}
	binary.BigEndian.PutUint32(b[at:], uint32(len(b)-at-HeadSize))
	binary.BigEndian.PutUint32(b[at+4:], crc32.Checksum(b[at+HeadSize:], castagnoli))
	return b
}

// Next returns the payload and the size of the first frame of b, or 0 if it is not complete.
func Next(b []byte) (payload []byte, size int) {
	if len(b) < HeadSize+1 {
		return nil, 0
	}
	n := int64(binary.BigEndian.Uint32(b))
	if n < 1 || n > int64(len(b)-HeadSize) {
		return nil, 0
	}
	p := b[HeadSize : HeadSize+n]
	if crc32.Checksum(p, castagnoli) != binary.BigEndian.Uint32(b[4:]) {
		return nil, 0
	}
	return p, HeadSize + int(n)
}
