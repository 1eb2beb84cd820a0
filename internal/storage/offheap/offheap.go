// Package offheap allocates memory that the garbage collector does not count.
//
// The collector lets the heap grow to twice its live size, so a cache on the heap takes twice its own size.
package offheap

import "runtime"

// Buffer is memory outside the heap. It falls back to the heap on Windows, and when mapping fails.
type Buffer struct {
	b       []byte
	mapping []byte // has b; nil if that is on the heap
	cleanup runtime.Cleanup
}

// New returns a zeroed buffer of size bytes. It is freed by Free, or some time after it has become unreachable.
func New(size int) *Buffer {
	b, err := mapMemory(size)
	if err != nil {
		return &Buffer{b: make([]byte, size)}
	}
	buf := &Buffer{b: b, mapping: b}
	buf.cleanup = runtime.AddCleanup(buf, unmapMemory, b)
	return buf
}

// Bytes returns the memory. It does not keep the buffer reachable, and using it after the buffer was freed crashes the process.
func (b *Buffer) Bytes() []byte { return b.b }

// Free returns the memory to the system, and leaves the buffer empty.
func (b *Buffer) Free() {
	if b.mapping != nil {
		b.cleanup.Stop()
		unmapMemory(b.mapping)
	}
	*b = Buffer{}
}
