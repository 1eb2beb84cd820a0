package fetch

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/record"
)

// NewDecompressor returns the library's decompressor, which then also reads LZ4 in message format 0. Kafka writes a wrong
// checksum into the header of those frames (KAFKA-3160). The checksum of the message or batch covers that header too.
func NewDecompressor() kgo.Decompressor { return decompressor{kgo.DefaultDecompressor()} }

type decompressor struct{ library kgo.Decompressor }

// Decompress implements kgo.Decompressor.
func (d decompressor) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	data, err := d.library.Decompress(src, codec)
	if err == nil || codec != kgo.CodecLz4 {
		return data, err
	}

	output, oldErr := record.NewCodecs(1).Decompress(src, record.Codec(codec), 0, math.MaxInt32)
	if oldErr != nil {
		return nil, err
	}
	defer output.Release()

	return slices.Clone(output.Bytes()), nil
}
