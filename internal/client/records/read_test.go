package records

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// batch returns a batch at offset 5 with some records and as many as it says, and with its length and CRC.
func batch(attributes int16, says int32, records ...kmsg.Record) []byte {
	b := kmsg.NewRecordBatch()
	b.FirstOffset, b.LastOffsetDelta, b.Magic, b.NumRecords, b.Attributes = 5, 2, 2, says, attributes
	for _, r := range records {
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		b.Records = r.AppendTo(b.Records)
	}
	raw := b.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], crc32.MakeTable(crc32.Castagnoli)))
	return raw
}

func TestSilenceOfTheConsumerIsExplained(t *testing.T) {
	for name, c := range map[string]struct {
		batches []byte
		next    int64
		fails   string
	}{
		"compaction removed everything up to the end": {nil, 10, ""},
		"a batch that compaction emptied":             {batch(0, 0), 8, ""},
		"records that the consumer gets too":          {batch(0, 1, kmsg.NewRecord()), 5, ""},
		"fewer records than it says":                  {batch(0, 3), 0, "record"},
		"not gzip":                                    {batch(1, 1, kmsg.NewRecord()), 0, "decompress"},
	} {
		answer := kmsg.NewFetchResponseTopicPartition()
		answer.HighWatermark, answer.RecordBatches = 10, c.batches
		opts := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Offset: 5}
		next, err := after(opts, &answer, 10, kgo.DefaultDecompressor())
		if next != c.next || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
			t.Errorf("%s: next is %d, %v", name, next, err)
		}
	}
}

func TestTheEndOfDamageIsFound(t *testing.T) {
	for _, end := range []int64{6, 7, 8, 9, 100, 12345} {
		asked := 0
		got, err := search(5, func(offset int64) (bool, error) { asked++; return offset < end, nil })
		if got != end || err != nil || asked > 30 {
			t.Errorf("offsets 5 to %d are damaged, and %d is found after %d questions, %v", end-1, got, asked, err)
		}
	}
	lost := errors.New("lost")
	if _, err := search(5, func(int64) (bool, error) { return true, lost }); !errors.Is(err, lost) {
		t.Errorf("%v", err)
	}
	answer := kmsg.NewFetchResponseTopicPartition()
	answer.ErrorCode = kerr.CorruptMessage.Code
	if _, err := after(kgo.ProcessFetchPartitionOpts{Offset: 5}, &answer, 10, kgo.DefaultDecompressor()); err == nil {
		t.Error("the consumer is left to try for ever")
	}
}
