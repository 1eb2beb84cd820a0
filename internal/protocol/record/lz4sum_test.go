package record

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/pierrec/lz4/v4"

	"github.com/klamm/klamm/internal/testing/mutate"
)

// lz4Batch returns a batch with the header of plain, and with frames as its records.
func lz4Batch(plain Batch, frames ...[]byte) Batch {
	return framing{codec: LZ4, compress: func([]byte) []byte { return slices.Concat(frames...) }}.batch(plain)
}

func lz4Frame(t testing.TB, content []byte, options ...lz4.Option) []byte {
	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)
	if err := w.Apply(options...); err != nil {
		t.Fatal(err)
	}
	w.Write(content)
	w.Close()
	return frame.Bytes()
}

func TestABatchWithoutItsContentChecksumIsWhatTheLibraryWritesWithoutOne(t *testing.T) {
	for _, size := range []int{1000, 200_000} {
		plain := ordersBatch(t, size, 1e5)
		others := []lz4.Option{
			lz4.BlockSizeOption(lz4.Block64Kb), lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(plain.Records()))),
		}

		for n := range len(others) + 1 {
			with := lz4Frame(t, plain.Records(), append(others[:n:n], lz4.ChecksumOption(true))...)
			without := lz4Frame(t, plain.Records(), append(others[:n:n], lz4.ChecksumOption(false))...)
			with[len(with)-1]++ // a wrong one goes too

			if got := lz4Batch(plain, with).DropContentChecksum(); !bytes.Equal(got, lz4Batch(plain, without)) {
				t.Errorf("the batch of %d bytes with %d more options differs", size, n)
			}
		}
	}
}

func TestOnlyASingleLZ4FrameLosesItsContentChecksum(t *testing.T) {
	plain := ordersBatch(t, 1000, 1e5)
	frame := lz4Frame(t, plain.Records())
	wrongHeader := slices.Clone(frame)
	wrongHeader[6]++

	for name, b := range map[string]Batch{
		"uncompressed":     plain,
		"without one":      lz4Batch(plain, lz4Frame(t, plain.Records(), lz4.ChecksumOption(false))),
		"two frames":       lz4Batch(plain, frame, frame),
		"incomplete":       lz4Batch(plain, frame[:len(frame)-1]),
		"a damaged header": lz4Batch(plain, wrongHeader),
	} {
		if got := slices.Clone(b).DropContentChecksum(); !bytes.Equal(got, b) {
			t.Errorf("%s: the batch has changed", name)
		}
	}
}

// Whatever is accepted without its checksum, the library can read.
func FuzzDropContentChecksum(f *testing.F) {
	text := bytes.Repeat([]byte("some text "), 50)
	small := lz4.BlockSizeOption(lz4.Block64Kb)
	mutate.Add(f, 50, lz4Frame(f, text, small))
	mutate.Add(f, 50, lz4Frame(f, text, small, lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(text)))))

	c := NewCodecs(0)
	f.Fuzz(func(t *testing.T, frame []byte) {
		before := lz4Batch(make(Batch, HeaderSize), frame)
		after := slices.Clone(before).DropContentChecksum()
		if bytes.Equal(after, before) {
			return
		}
		if err := after.Check(); err != nil {
			t.Fatal(err)
		}

		out, err := c.Decompress(after.Records(), LZ4, 2, 1<<20)
		if err != nil {
			return
		}
		defer out.Release()

		want, err := io.ReadAll(lz4.NewReader(bytes.NewReader(after.Records())))
		if !out.unportable && (err != nil || !bytes.Equal(out.Bytes(), want)) {
			t.Fatalf("the library reads %d bytes instead of %d: %v", len(want), len(out.Bytes()), err)
		}
	})
}
