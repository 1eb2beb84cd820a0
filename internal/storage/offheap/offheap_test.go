package offheap

import (
	"bytes"
	"runtime"
	"testing"
)

func TestABufferKeepsItsBytesUntilItIsFreed(t *testing.T) {
	for _, size := range []int{0, 1, 64 << 10} {
		b := New(size)
		if !bytes.Equal(b.Bytes(), make([]byte, size)) {
			t.Fatalf("a new buffer of %d bytes is not zeroed", size)
		}
		want := bytes.Repeat([]byte{7}, size)
		copy(b.Bytes(), want)
		runtime.GC()
		if !bytes.Equal(b.Bytes(), want) {
			t.Fatalf("a buffer of %d bytes has changed", size)
		}
		b.Free()
		b.Free()
		if b.Bytes() != nil {
			t.Fatalf("a freed buffer of %d bytes is not empty", size)
		}
	}
}
