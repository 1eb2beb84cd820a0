package offheap

import "unsafe"

// HugePageBytes is the size of a huge page.
const HugePageBytes = 2 << 20

// NewHuge is New for a buffer that begins at a multiple of HugePageBytes. It is physically contiguous if the system has
// huge pages to spare, and then becomes resident a huge page at a time.
func NewHuge(size int) *Buffer {
	buf := New(size + HugePageBytes)
	buf.b = Align(buf.b, HugePageBytes)[:size:size]
	adviseHuge(buf.b)
	return buf
}

// Align returns b from its first address on that is a multiple of a power of two.
func Align(b []byte, multiple int) []byte { return b[padding(b, multiple):] }

// IsAligned reports whether b begins at a multiple of a power of two.
func IsAligned(b []byte, multiple int) bool { return padding(b, multiple) == 0 }

func padding(b []byte, multiple int) int {
	return -int(uintptr(unsafe.Pointer(unsafe.SliceData(b)))) & (multiple - 1)
}
