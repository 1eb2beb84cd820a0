package disk

import (
	"os"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/storage/offheap"
)

const (
	// smallDirectBytes is the most that a direct write takes from ordinary pages.
	smallDirectBytes = 32 << 10
	// hugePageBytes is the size of a huge page, and the most that one direct write takes.
	hugePageBytes = 2 << 20
	// keptHugePages is how many are kept for reuse. A log directory writes from one at a time.
	keptHugePages = 16
)

// alignedBuffer is memory at an address that every disk accepts for direct writes.
type alignedBuffer struct {
	bytes  []byte
	memory *offheap.Buffer // keeps a huge page mapped; nil for a small buffer
}

var (
	smallBuffers = sync.Pool{New: func() any { return newSmallBuffer() }}
	// hugePages is no sync.Pool, which would keep one for each processor.
	hugePages = make(chan *alignedBuffer, keptHugePages)
)

// takeAligned returns a buffer for a write of n bytes, which may be smaller than n.
func takeAligned(n int) *alignedBuffer {
	if n <= smallDirectBytes {
		return smallBuffers.Get().(*alignedBuffer)
	}

	select {
	case b := <-hugePages:
		return b
	default:
		return newHugePage()
	}
}

// release keeps the buffer for another write.
func (b *alignedBuffer) release() {
	if b.memory == nil {
		smallBuffers.Put(b)
		return
	}

	select {
	case hugePages <- b:
	default:
		b.memory.Free()
	}
}

func newSmallBuffer() *alignedBuffer {
	page := os.Getpagesize()
	return &alignedBuffer{bytes: align(make([]byte, smallDirectBytes+page), page)[:smallDirectBytes]}
}

// newHugePage returns physically contiguous memory if the system has some. The disk then gets one piece instead of
// one for each page, which halves the time of a write to a virtual disk.
func newHugePage() *alignedBuffer {
	memory := offheap.New(2 * hugePageBytes)
	page := align(memory.Bytes(), hugePageBytes)[:hugePageBytes]
	_ = unix.Madvise(page, unix.MADV_HUGEPAGE) // ordinary pages work too

	return &alignedBuffer{bytes: page, memory: memory}
}

// align returns b from its first address on that is a multiple of a power of two.
func align(b []byte, multiple int) []byte {
	return b[-int(uintptr(unsafe.Pointer(&b[0])))&(multiple-1):]
}
