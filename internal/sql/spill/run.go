package spill

import (
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// lengthBytes is the size of the length before each row.
const lengthBytes = 4

// Run is a sequence of rows on disk. It is written once, and can then be read any number of times, also at once.
type Run struct {
	space  *Space
	memory Holder
	pages  []int64
	rows   int
	bytes  int64
	// pending is the beginning of the next page.
	pending []byte
}

// NewRun returns an empty run. Only use it after a holder was full. The caller must close it.
func (s *Space) NewRun() *Run { return &Run{space: s, memory: s.NewHolder()} }

// Len returns the number of rows.
func (r *Run) Len() int { return r.rows }

// Add appends a row.
func (r *Run) Add(row types.Row) error {
	return r.add(func(dst []byte) []byte { return types.PackRow(dst, row) })
}

// addBytes appends an entry that only runCursor.nextBytes can read.
func (r *Run) addBytes(data []byte) error {
	return r.add(func(dst []byte) []byte { return append(dst, data...) })
}

func (r *Run) add(appendEntry func([]byte) []byte) error {
	start, capacity := len(r.pending), cap(r.pending)
	r.pending = appendEntry(append(r.pending, make([]byte, lengthBytes)...))
	binary.BigEndian.PutUint32(r.pending[start:], uint32(len(r.pending)-start-lengthBytes))
	r.rows++

	full := 0
	for ; len(r.pending)-full >= pageBytes; full += pageBytes {
		if err := r.write(r.pending[full : full+pageBytes]); err != nil {
			return err
		}
	}

	switch {
	case cap(r.pending) > 2*pageBytes: // a large row must not leave a large buffer
		r.pending = slices.Clone(r.pending[full:])
	case full > 0:
		r.pending = append(r.pending[:0], r.pending[full:]...)
	}

	if cap(r.pending) == capacity {
		return nil
	}
	return r.memory.Add(cap(r.pending) - capacity)
}

func (r *Run) write(data []byte) error {
	page, err := r.space.file.write(data)
	if err != nil {
		return err
	}

	r.pages = append(r.pages, page)
	r.bytes += int64(len(data))
	return nil
}

// Finish ends the writing, and gives back its memory.
func (r *Run) Finish() error {
	pending := r.pending
	r.pending = nil
	r.memory.Release()

	if len(pending) == 0 {
		return nil
	}
	return r.write(pending)
}

// Each passes the rows of a finished run to each.
func (r *Run) Each(each func(types.Row) error) error { return Drain(r.open(), each) }

// Close frees the run's pages. It may be called again.
func (r *Run) Close() {
	r.space.file.free = append(r.space.file.free, r.pages...)
	r.pages = nil
	r.memory.Release()
}

// Open returns a cursor at the first row of a finished run.
func (r *Run) Open() Cursor { return r.open() }

func (r *Run) open() *runCursor { return &runCursor{run: r, memory: r.space.NewHolder()} }

type runCursor struct {
	run    *Run
	memory Holder
	page   int // the next one to read
	buffer []byte
	unread []byte // the end of buffer

	unpacker types.Unpacker
	width    int // of the last row
}

// Next implements Cursor.
func (c *runCursor) Next() (types.Row, bool, error) {
	data, ok, err := c.nextBytes()
	if !ok {
		return nil, false, err
	}

	row, err := c.unpacker.AppendRow(make(types.Row, 0, c.width), data)
	c.width = len(row)
	return row, err == nil, err
}

// nextBytes returns the next entry, which is valid until its next call.
func (c *runCursor) nextBytes() ([]byte, bool, error) {
	if len(c.unread) == 0 && c.page == len(c.run.pages) {
		return nil, false, nil
	}
	if err := c.run.space.Err(); err != nil {
		return nil, false, err
	}

	length, err := c.take(lengthBytes)
	if err != nil {
		return nil, false, err
	}
	data, err := c.take(int(binary.BigEndian.Uint32(length)))
	return data, err == nil, err
}

// take returns the next n bytes, which are valid until its next call.
func (c *runCursor) take(n int) ([]byte, error) {
	if len(c.unread) < n {
		if err := c.fill(n); err != nil {
			return nil, err
		}
	}

	data := c.unread[:n]
	c.unread = c.unread[n:]
	return data, nil
}

// fill reads pages until n bytes are unread.
func (c *runCursor) fill(n int) error {
	if needed := n + pageBytes; cap(c.buffer) < needed {
		// The decoded row takes about as much again.
		if err := c.memory.Add(2 * (needed - cap(c.buffer))); err != nil {
			return err
		}
		c.buffer = make([]byte, needed)
	}

	end := copy(c.buffer, c.unread)
	for end < n {
		size := int(min(pageBytes, c.run.bytes-int64(c.page)*pageBytes))
		if err := c.run.space.file.read(c.run.pages[c.page], c.buffer[end:end+size]); err != nil {
			return err
		}
		c.page++
		end += size
	}

	c.unread = c.buffer[:end]
	return nil
}

// Close implements Cursor.
func (c *runCursor) Close() { c.memory.Release() }
