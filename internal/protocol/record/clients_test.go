package record

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"

	kgzip "github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/klamm/klamm/internal/testing/race"
)

// framing is a codec with the options that some clients use.
type framing struct {
	clients  string
	codec    Codec
	compress func(plain []byte) []byte
}

func clientFramings(t *testing.T) []framing {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	streamed := func(open func(w io.Writer, size int) io.WriteCloser) func([]byte) []byte {
		return func(plain []byte) []byte {
			var out bytes.Buffer
			w := open(&out, len(plain))
			_, err := w.Write(plain)
			check(err)
			check(w.Close())

			return out.Bytes()
		}
	}
	lz4Writer := func(w io.Writer, options ...lz4.Option) io.WriteCloser {
		z := lz4.NewWriter(w)
		check(z.Apply(options...))
		return z
	}
	zstdWriter := func(w io.Writer, options ...zstd.EOption) *zstd.Encoder {
		z, err := zstd.NewWriter(w, append(options, zstd.WithEncoderConcurrency(1))...)
		check(err)
		return z
	}

	return []framing{
		{"Java, librdkafka, kafka-python", Gzip, streamed(func(w io.Writer, _ int) io.WriteCloser {
			return gzip.NewWriter(w) // it searches for matches as zlib does
		})},
		{"franz-go, Sarama, kafka-go", Gzip, streamed(func(w io.Writer, _ int) io.WriteCloser {
			return kgzip.NewWriter(w)
		})},

		{"Java, kafka-python, kafka-go", Snappy, func(plain []byte) []byte { return snappy(nil, plain) }},
		{"librdkafka, franz-go, Sarama", Snappy, func(plain []byte) []byte { return s2.EncodeSnappy(nil, plain) }},

		{"Java, librdkafka", LZ4, streamed(func(w io.Writer, _ int) io.WriteCloser {
			return lz4Writer(w, lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false))
		})},
		{"kafka-python", LZ4, streamed(func(w io.Writer, size int) io.WriteCloser {
			withSize := lz4.SizeOption(uint64(size))
			return lz4Writer(w, lz4.BlockSizeOption(lz4.Block64Kb), lz4.ChecksumOption(false), withSize)
		})},
		{"franz-go, Sarama, kafka-go", LZ4, streamed(func(w io.Writer, _ int) io.WriteCloser {
			return lz4Writer(w, lz4.BlockSizeOption(lz4.Block4Mb), lz4.ChecksumOption(true))
		})},
		{"a client with checksums of blocks", LZ4, streamed(func(w io.Writer, _ int) io.WriteCloser {
			return lz4Writer(w, lz4.BlockSizeOption(lz4.Block1Mb), lz4.BlockChecksumOption(true))
		})},

		{"Java, librdkafka", Zstd, func(plain []byte) []byte {
			var out bytes.Buffer
			z := zstdWriter(&out, zstd.WithWindowSize(2<<20), zstd.WithEncoderCRC(false))
			_, err := z.Write(plain)
			check(err)
			check(z.Flush()) // so that even a small frame has no content size
			check(z.Close())

			return out.Bytes()
		}},
		{"kafka-go", Zstd, streamed(func(w io.Writer, _ int) io.WriteCloser { return zstdWriter(w) })},
		{"franz-go", Zstd, func(plain []byte) []byte {
			return zstdWriter(nil, zstd.WithWindowSize(64<<10)).EncodeAll(plain, nil)
		}},
		{"Sarama, kafka-python", Zstd, func(plain []byte) []byte {
			return zstdWriter(nil, zstd.WithSingleSegment(true)).EncodeAll(plain, nil)
		}},
	}
}

// ordersBatch returns an uncompressed batch of about size bytes. The fewer the customers, the better it compresses.
func ordersBatch(t *testing.T, size, customers int) Batch {
	random := seeded(t, 1)
	w := NewBuilder(nil, BuilderOptions{})
	for range size / 1000 {
		var value []byte
		for range 30 {
			value = fmt.Appendf(value, `{"customer":"%05d","paid":true},`, random.IntN(customers))
		}
		w.Append(1, nil, value)
	}

	b, err := w.Finish()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (f framing) batch(plain Batch) Batch {
	b := Batch(slices.Concat([]byte(plain[:HeaderSize]), f.compress(plain.Records())))
	b[offAttributes+1] |= byte(f.codec)
	binary.BigEndian.PutUint32(b[offLength:], uint32(len(b)-LogOverhead))
	b.Seal()

	return b
}

func TestProduceAllocatesNothingForAnyClientsFraming(t *testing.T) {
	if race.Enabled {
		t.Skip("the race detector allocates")
	}

	batches := []Batch{
		ordersBatch(t, 1000, 1e5),
		ordersBatch(t, 64_000, 1e5),
		ordersBatch(t, 1_000_000, 1e5),
		ordersBatch(t, 1_500_000, 1), // Java limits the size of a batch after compression
	}
	for _, f := range clientFramings(t) {
		c := NewCodecs(1)
		for _, plain := range batches {
			b := f.batch(plain)
			produce := func() {
				if _, _, err := Apply(b, &Rules{}, c); err != nil {
					t.Fatal(err)
				}
			}

			percent := debug.SetGCPercent(-1) // a garbage collection would empty the pools
			produce()
			n := testing.AllocsPerRun(5, produce)
			debug.SetGCPercent(percent)

			if n != 0 {
				t.Errorf("%s from %s: a batch of %d bytes allocates %v times", f.codec, f.clients, len(plain), n)
			}
		}
	}
}

func TestASmallBatchIsNoBigOutputInAnyFraming(t *testing.T) {
	plain := ordersBatch(t, 64_000, 1e5).Records()
	for _, f := range clientFramings(t) {
		c := NewCodecs(1)
		out, err := c.Decompress(f.compress(plain), f.codec, 2, MinOutputLimit)
		if err != nil || len(c.big) != 0 || !bytes.Equal(out.Bytes(), plain) {
			t.Errorf("%s from %s: %d big outputs, %v", f.codec, f.clients, len(c.big), err)
		}
	}
}

func TestAGarbageCollectionFreesReleasedBigOutputs(t *testing.T) {
	c := NewCodecs(1)
	if _, err := decompress(t, c, make([]byte, 2*keepBuffer), None, 2, MinOutputLimit); err != nil {
		t.Fatal(err)
	}

	runtime.GC()
	if kept := cap(*c.bigMemory.get()); kept != 0 {
		t.Errorf("%d bytes are kept", kept)
	}
}
