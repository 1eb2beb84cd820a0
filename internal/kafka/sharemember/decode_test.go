package sharemember

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// snappyBatch returns a batch of one record.
func snappyBatch(offset int64, compressed []byte) []byte {
	batch := kmsg.RecordBatch{FirstOffset: offset, Magic: 2, Attributes: 2, NumRecords: 1, Records: compressed}
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func TestABatchThatIsNotDecompressedIsNoGap(t *testing.T) {
	good := snappy.Encode(nil, (&kmsg.Record{Length: 7, Value: []byte("a")}).AppendTo(nil))
	response := &kmsg.ShareFetchResponseTopicPartition{
		Records:         slices.Concat(snappyBatch(0, good), snappyBatch(1, good[:3]), snappyBatch(2, good)),
		AcquiredRecords: []acquired{{FirstOffset: 0, LastOffset: 2}},
	}
	s := &session{m: &Member{o: Options{Memory: unlimited{kgo.DefaultDecompressor()}}, leases: leases{all: map[position]*lease{}}}}

	decoded, err := s.decode("jobs", response)
	records, gaps := s.take(partition{}, decoded, upToLast(response.AcquiredRecords, decoded), terms{})
	if !errors.Is(err, errUnreadable) || len(records) != 1 || len(gaps) != 0 {
		t.Errorf("got %d records, the gaps %v and the error %v", len(records), gaps, err)
	}
}
