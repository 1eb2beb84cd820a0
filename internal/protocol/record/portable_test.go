package record

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
)

// unportableFramings are valid, but stop the consumers that they name, or hide records from them.
func unportableFramings(c *Codecs) map[string]framing {
	usual := func(codec Codec, plain []byte) []byte {
		out, _ := c.Compress(nil, plain, codec, DefaultLevel, 2)
		return out
	}
	inHalves := func(codec Codec) func([]byte) []byte {
		return func(plain []byte) []byte {
			return slices.Concat(usual(codec, plain[:len(plain)/2]), usual(codec, plain[len(plain)/2:]))
		}
	}
	skippable := binary.LittleEndian.AppendUint64(nil, lz4Skippable)

	return map[string]framing{
		"linked blocks": {"Java", LZ4, func(plain []byte) []byte {
			frame := usual(LZ4, plain)
			frame[4] &^= lz4Independent
			frame[6] = byte(xxh32(frame[4:6]) >> 8)
			return frame
		}},
		"a skippable frame first": {"Java, librdkafka", LZ4, func(plain []byte) []byte {
			return slices.Concat(skippable, usual(LZ4, plain))
		}},
		"a skippable frame last": {"librdkafka", LZ4, func(plain []byte) []byte {
			return slices.Concat(usual(LZ4, plain), skippable)
		}},
		"a wrong content size": {"librdkafka", LZ4, func(plain []byte) []byte {
			frame := usual(LZ4, plain)
			header := binary.LittleEndian.AppendUint64([]byte{frame[4] | lz4ContentSize, frame[5]}, 1000)
			return slices.Concat(frame[:4], header, []byte{byte(xxh32(header) >> 8)}, frame[7:])
		}},
		"two frames":  {"Java, librdkafka", LZ4, inHalves(LZ4)},
		"two members": {"librdkafka", Gzip, inHalves(Gzip)},
		"two streams": {"librdkafka", Snappy, inHalves(Snappy)},
		//lint:ignore SA1019 the test needs input in this format
		"S2": {"Java, librdkafka", Snappy, func(plain []byte) []byte { return s2.Encode(nil, plain) }},
	}
}

func TestABatchThatSomeConsumersCannotReadIsCompressedAgain(t *testing.T) {
	c := NewCodecs(0)
	plain := ordersBatch(t, 200_000, 100)

	for name, f := range unportableFramings(c) {
		want, _, err := Apply(slices.Clone(plain), &Rules{Recompress: true, Codec: f.codec}, c)
		if err != nil {
			t.Fatal(err)
		}

		for _, rules := range []Rules{{}, {Earliest: 1}, {Recompress: true, Codec: f.codec}} {
			got, _, err := Apply(f.batch(plain), &rules, c)
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s with %s, which %s cannot read, is not rewritten under %+v: %v", f.codec, name, f.clients, rules, err)
			}

			// The next batch gets the same pooled buffer.
			if again, _, err := Apply(want, &rules, c); err != nil || &again[0] != &want[0] {
				t.Errorf("an ordinary batch is copied after one with %s: %v", name, err)
			}
		}
	}
}
