package records

import (
	"hash/crc32"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Checksum returns the CRC-32 of a record's timestamp, key and value. Files store it, so it must not change.
func Checksum(r *kgo.Record) uint32 {
	// The library would move the bytes of the timestamp to the heap.
	sum := ^uint32(0)
	for shift, ms := 56, r.Timestamp.UnixMilli(); shift >= 0; shift -= 8 {
		sum = crc32.IEEETable[byte(sum)^byte(ms>>shift)] ^ sum>>8
	}

	sum = crc32.Update(^sum, crc32.IEEETable, r.Key)
	return crc32.Update(sum, crc32.IEEETable, r.Value)
}
