package record

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/pierrec/lz4/v4"
)

func TestXXH32IsTheChecksumOfTheLZ4Library(t *testing.T) {
	data := make([]byte, 1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)

	var frame bytes.Buffer
	w := lz4.NewWriter(&frame)

	for size := 1; size < 600; size++ {
		content := data[size%17:][:size]

		frame.Reset()
		w.Reset(&frame)
		if _, err := w.Write(content); err != nil || w.Close() != nil {
			t.Fatal("the library has failed", err)
		}

		if got, want := xxh32(content), binary.LittleEndian.Uint32(frame.Bytes()[frame.Len()-4:]); got != want {
			t.Fatalf("%d bytes: got %08x, want %08x", size, got, want)
		}

		fast, generic := [4]uint32{1, 2, 3, 4}, [4]uint32{1, 2, 3, 4}
		xxhStripes(&fast, content)
		xxhStripesGeneric(&generic, content)
		if fast != generic {
			t.Fatalf("%d bytes: the lanes are %x, and %x without assembly", size, fast, generic)
		}
	}
}

func BenchmarkXXH32(b *testing.B) {
	data := make([]byte, lz4Block)

	for name, mix := range map[string]func(*[4]uint32, []byte){"native": xxhStripes, "generic": xxhStripesGeneric} {
		b.Run(name, func(b *testing.B) {
			var lanes [4]uint32
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				mix(&lanes, data)
			}
		})
	}
}
