//go:build unix && !race

package offheap

import (
	"runtime"
	"testing"
)

func TestABufferDoesNotGrowTheHeap(t *testing.T) {
	const size = 16 << 20
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	b := New(size)
	defer b.Free()
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; len(b.Bytes()) != size || grown > size/16 {
		t.Fatalf("a buffer of %d bytes took %d from the heap", len(b.Bytes()), grown)
	}
}
