package scheduler

import (
	"iter"

	"github.com/klamm/klamm/internal/protocol/delay"
)

const (
	// sizeBits is how many bits of an entry hold its record's size, in units of sizeUnit bytes.
	sizeBits = 20
	sizeUnit = 64
	// chunkLen is how many elements a heap allocates at a time.
	chunkLen = 512
)

// entry stands for a pending record. It has 16 bytes.
type entry struct {
	dueAndSize uint64
	offset     int64
}

// newEntry returns the entry of a record that takes size bytes in memory.
func newEntry(p delay.Position, size int) entry {
	units := min((size+sizeUnit-1)/sizeUnit, 1<<sizeBits-1)
	return entry{dueAndSize: uint64(p.Due)<<sizeBits | uint64(units), offset: p.Offset}
}

func (e entry) due() int64 { return int64(e.dueAndSize >> sizeBits) }

func (e entry) size() int { return int(e.dueAndSize&(1<<sizeBits-1)) * sizeUnit }

func (e entry) position() delay.Position { return delay.Position{Due: e.due(), Offset: e.offset} }

func (e entry) key() entry { return e }

func (e entry) before(other entry) bool {
	return e.due() < other.due() || e.due() == other.due() && e.offset < other.offset
}

// heap is a binary heap whose first element is delivered first. It grows in chunks, because a slice that grows needs twice its
// memory for a moment. Package container/heap would allocate for every element.
type heap[T interface{ key() entry }] struct {
	chunks []*[chunkLen]T
	len    int
}

func (h *heap[T]) at(i int) *T { return &h.chunks[i/chunkLen][i%chunkLen] }

// first returns the entry of the first element, which must exist.
func (h *heap[T]) first() entry { return h.chunks[0][0].key() }

// entries returns the entries of all elements, in no particular order.
func (h *heap[T]) entries() iter.Seq[entry] {
	return func(yield func(entry) bool) {
		for i := range h.len {
			if !yield((*h.at(i)).key()) {
				return
			}
		}
	}
}

func (h *heap[T]) push(x T) {
	if h.len == len(h.chunks)*chunkLen {
		h.chunks = append(h.chunks, new([chunkLen]T))
	}

	i := h.len
	h.len++
	*h.at(i) = x
	for ; i > 0 && h.less(i, (i-1)/2); i = (i - 1) / 2 {
		h.swap(i, (i-1)/2)
	}
}

func (h *heap[T]) pop() T {
	first := *h.at(0)
	h.swap(0, h.len-1)
	h.dropLast()
	h.down(0)
	return first
}

// remove removes the elements that drops chooses.
func (h *heap[T]) remove(drops func(entry) bool) {
	for i := h.len - 1; i >= 0; i-- {
		if drops((*h.at(i)).key()) {
			h.swap(i, h.len-1)
			h.dropLast()
		}
	}

	for i := h.len/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// dropLast keeps one spare chunk, so that a heap at the edge of one does not allocate again and again.
func (h *heap[T]) dropLast() {
	var zero T
	h.len--
	*h.at(h.len) = zero

	if last := len(h.chunks) - 1; h.len <= (last-1)*chunkLen {
		h.chunks[last] = nil
		h.chunks = h.chunks[:last]
	}
}

func (h *heap[T]) down(i int) {
	for child := 2*i + 1; child < h.len; child = 2*i + 1 {
		if child+1 < h.len && h.less(child+1, child) {
			child++
		}
		if !h.less(child, i) {
			return
		}
		h.swap(i, child)
		i = child
	}
}

func (h *heap[T]) less(i, j int) bool { return (*h.at(i)).key().before((*h.at(j)).key()) }

func (h *heap[T]) swap(i, j int) {
	a, b := h.at(i), h.at(j)
	*a, *b = *b, *a
}
