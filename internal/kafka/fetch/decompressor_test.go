package fetch

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/record"
)

func TestLZ4IsReadAsKafkaFramesItInEachFormat(t *testing.T) {
	for magic := range int8(3) {
		frame, err := record.NewCodecs(1).Compress(nil, []byte("some records"), record.Codec(kgo.CodecLz4), 0, magic)
		if err != nil {
			t.Fatal(err)
		}

		if data, err := NewDecompressor().Decompress(frame, kgo.CodecLz4); err != nil || string(data) != "some records" {
			t.Errorf("format %d: got %q, %v", magic, data, err)
		}
		if _, err := NewDecompressor().Decompress(frame[:len(frame)/2], kgo.CodecLz4); err == nil {
			t.Errorf("format %d: half a frame is no error", magic)
		}
	}
}
