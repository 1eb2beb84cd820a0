package state

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

var errDamagedPart = errors.New("a temporary file of a restoration does not have what was written to it")

// sortedParts is the temporary file of an external sort. Each part has entries in ascending order, and each key once.
type sortedParts struct {
	file    vfs.File // its errors fail the database
	parts   []part
	current part
	pending []byte // of the current part, not yet written
}

type part struct {
	start, end int64
	checksum   uint32
}

func newSortedParts(file vfs.File) *sortedParts {
	return &sortedParts{file: file, pending: make([]byte, 0, writeBufferBytes)}
}

func (s *sortedParts) write(e loadedEntry) {
	size := e.size()
	if len(s.pending)+size > cap(s.pending) {
		s.flush()
	}
	s.pending = append(s.pending, e[:size]...)
}

func (s *sortedParts) flush() {
	s.current.checksum = crc32.Update(s.current.checksum, castagnoli(), s.pending)
	s.current.end += int64(len(s.pending))

	_, _ = s.file.Write(s.pending)
	s.pending = s.pending[:0]
}

func (s *sortedParts) endPart() {
	s.flush()
	s.parts = append(s.parts, s.current)
	s.current = part{start: s.current.end, end: s.current.end}
}

// merge passes the entries of all parts to f in ascending order. If parts share a key, the last one wins. The entries
// can only be trusted once merge has returned nil. It reads into memory.
func (s *sortedParts) merge(memory []byte, f func(loadedEntry) error) error {
	var heap partHeap
	share := len(memory) / len(s.parts)
	for i, p := range s.parts {
		r := &partReader{file: s.file, part: p, number: i, buffer: memory[i*share:][:0:share]}
		if err := r.next(); err != nil {
			return err
		}
		if r.entry != nil {
			heap = append(heap, r)
		}
	}
	for i := len(heap)/2 - 1; i >= 0; i-- {
		heap.down(i)
	}

	var last []byte
	for isFirst := true; len(heap) > 0; isFirst = false {
		r := heap[0]
		if key := r.entry.key(); isFirst || !bytes.Equal(key, last) {
			last = append(last[:0], key...)
			if err := f(r.entry); err != nil {
				return err
			}
		}

		if err := r.next(); err != nil {
			return err
		}
		if r.entry == nil {
			heap[0] = heap[len(heap)-1]
			heap = heap[:len(heap)-1]
		}
		heap.down(0)
	}
	return nil
}

// partReader reads the entries of a part.
type partReader struct {
	head   uint64      // of the entry's key
	entry  loadedEntry // nil at the end
	number int

	file     io.ReaderAt
	part     part   // what is not read yet
	checksum uint32 // of what is
	buffer   []byte
	unread   []byte // the end of buffer
}

func (r *partReader) next() error {
	r.entry = nil
	if len(r.unread) == 0 && r.part.start == r.part.end {
		return nil
	}

	if err := r.fill(loadedHeaderBytes); err != nil {
		return err
	}
	size := loadedEntry(r.unread).size()
	if err := r.fill(size); err != nil {
		return err
	}

	r.entry, r.unread = r.unread[:size], r.unread[size:]
	r.head = headOf(r.entry.key())
	return nil
}

// fill makes at least n bytes unread.
func (r *partReader) fill(n int) error {
	kept, left := len(r.unread), r.part.end-r.part.start
	if kept >= n {
		return nil
	}
	if int64(n-kept) > left {
		return errDamagedPart
	}

	if cap(r.buffer) < n {
		r.buffer = make([]byte, n)
	}
	r.buffer = r.buffer[:min(int64(cap(r.buffer)), int64(kept)+left)]
	copy(r.buffer, r.unread)
	r.unread = r.buffer

	fresh := r.buffer[kept:]
	if read, err := r.file.ReadAt(fresh, r.part.start); read < len(fresh) {
		return errors.Join(errDamagedPart, err)
	}
	r.part.start += int64(len(fresh))

	r.checksum = crc32.Update(r.checksum, castagnoli(), fresh)
	if r.part.start == r.part.end && r.checksum != r.part.checksum {
		return errDamagedPart
	}
	return nil
}

func (r *partReader) isBefore(other *partReader) bool {
	if r.head != other.head {
		return r.head < other.head
	}
	if c := bytes.Compare(r.entry.key(), other.entry.key()); c != 0 {
		return c < 0
	}
	return r.number > other.number
}

// partHeap has the reader with the next entry first. container/heap would call through an interface for each
// comparison.
type partHeap []*partReader

func (h partHeap) down(i int) {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].isBefore(h[child]) {
			child++
		}
		if !h[child].isBefore(h[i]) {
			return
		}

		h[i], h[child] = h[child], h[i]
		i = child
	}
}
