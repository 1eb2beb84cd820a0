package erasure

import (
	"encoding/base64"
	"encoding/binary"
	"errors"
	"math"
)

var errEncoding = errors.New("the list of erased records is damaged")

// MarshalText returns the set in base 64. Each record is two varints: how much its offset and its epoch differ from the
// previous record's, or from zero.
func (s Set) MarshalText() ([]byte, error) {
	var data []byte
	var last Record
	for _, r := range s.records {
		data = appendRecord(data, r, last)
		last = r
	}
	return base64.StdEncoding.AppendEncode(nil, data), nil
}

// UnmarshalText reads what MarshalText has returned.
func (s *Set) UnmarshalText(text []byte) error {
	data, err := base64.StdEncoding.AppendDecode(nil, text)
	if err != nil {
		return errEncoding
	}

	var records []Record
	var last Record
	for len(data) > 0 {
		next, size := readRecord(data, last)
		if size == 0 || len(records) > 0 && compareRecords(last, next) >= 0 {
			return errEncoding
		}

		records = append(records, next)
		last, data = next, data[size:]
	}

	s.records = records
	return nil
}

func appendRecord(data []byte, r, last Record) []byte {
	data = binary.AppendUvarint(data, uint64(r.Offset-last.Offset))
	return binary.AppendVarint(data, int64(r.Epoch)-int64(last.Epoch))
}

// readRecord returns the record that follows last, and its size, which is 0 if it is malformed.
func readRecord(data []byte, last Record) (next Record, size int) {
	offsetDelta, n := binary.Uvarint(data)
	if n <= 0 || offsetDelta >= uint64(math.MaxInt64-last.Offset) {
		return Record{}, 0
	}

	epochDelta, m := binary.Varint(data[n:])
	epoch := int64(last.Epoch) + epochDelta
	if m <= 0 || epoch != int64(int32(epoch)) {
		return Record{}, 0
	}
	return Record{Offset: last.Offset + int64(offsetDelta), Epoch: int32(epoch)}, n + m
}
