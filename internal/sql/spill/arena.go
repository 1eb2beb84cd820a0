package spill

import (
	"encoding/binary"
	"iter"
)

// The chunks of an arena double in size, so that a few entries take little memory.
const (
	smallestChunk = 256
	largestChunk  = 64 << 10
)

// arena holds entries of bytes in chunks, which never move and have no pointers. The zero value is empty.
type arena struct {
	chunks [][]byte
	bytes  int // the capacity of all chunks
}

// ref is the place of an entry in an arena. Later entries have greater ones.
type ref uint64

func refOf(chunk, offset int) ref { return ref(chunk)<<32 | ref(offset) }

// add copies an entry, and returns its place and the bytes that it has allocated.
func (a *arena) add(entry []byte) (at ref, allocated int) {
	needed := binary.MaxVarintLen32 + len(entry)

	last := len(a.chunks) - 1
	if last < 0 || cap(a.chunks[last])-len(a.chunks[last]) < needed {
		allocated = min(max(a.bytes, smallestChunk), largestChunk)
		if needed > allocated/4 { // a chunk of its own wastes less
			allocated = needed
		}

		a.chunks = append(a.chunks, make([]byte, 0, allocated))
		a.bytes += allocated
		last++
	}

	chunk := &a.chunks[last]
	at = refOf(last, len(*chunk))
	*chunk = binary.AppendUvarint(*chunk, uint64(len(entry)))
	*chunk = append(*chunk, entry...)
	return at, allocated
}

// get returns an entry. Its capacity reaches to the end of its chunk.
func (a *arena) get(at ref) []byte {
	entry, _ := cutSized(a.chunks[at>>32][uint32(at):])
	return entry
}

// touch brings the beginning of an entry into the cache. In a loop, the processor waits for many such reads at once.
func (a *arena) touch(at ref) byte {
	const usualBytes = 48 // of an entry, which may reach into a second line of the cache

	rest := a.chunks[at>>32][uint32(at):]
	return rest[0] + rest[min(usualBytes, len(rest))-1]
}

// all returns the entries in the order in which they were added.
func (a *arena) all() iter.Seq2[ref, []byte] {
	return func(yield func(ref, []byte) bool) {
		for i, chunk := range a.chunks {
			for rest := chunk; len(rest) > 0; {
				at := refOf(i, len(chunk)-len(rest))

				var entry []byte
				entry, rest = cutSized(rest)
				if !yield(at, entry) {
					return
				}
			}
		}
	}
}

// cutSized splits data that begins with a length after that many bytes.
func cutSized(data []byte) (first, rest []byte) {
	size, start := 0, 0
	for shift := 0; ; shift += 7 {
		b := data[start]
		start++
		size |= int(b&0x7f) << shift
		if b < 0x80 {
			return data[start : start+size], data[start+size:]
		}
	}
}
