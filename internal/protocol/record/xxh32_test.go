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
	}
}

func BenchmarkXXH32(b *testing.B) {
	data := make([]byte, lz4Block)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		xxh32(data)
	}
}
