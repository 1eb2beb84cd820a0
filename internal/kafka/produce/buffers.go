package produce

import (
	"math/bits"
	"sync"
)

// Pooled buffers have from 1 KiB to 2 MiB.
const (
	minBufferBits = 10
	maxBufferBits = 21
)

// bufferPool has a pool for each power of two, so that no batch takes more than twice its size. It is safe for concurrent use.
type bufferPool [maxBufferBits + 1]sync.Pool

// get returns a buffer with room for at least so many bytes.
func (p *bufferPool) get(bytes int) *[]byte {
	class := max(bits.Len(uint(bytes-1)), minBufferBits)
	if class > maxBufferBits {
		return new(make([]byte, bytes+bytes/4))
	}

	if buffer, ok := p[class].Get().(*[]byte); ok {
		return buffer
	}
	return new(make([]byte, 1<<class))
}

// put takes back a result of get, or nil.
func (p *bufferPool) put(buffer *[]byte) {
	if buffer != nil && len(*buffer) <= 1<<maxBufferBits {
		p[bits.Len(uint(len(*buffer)-1))].Put(buffer)
	}
}
