package spill

import (
	"context"

	"github.com/klamm/klamm/internal/sql/types"
)

// Options describe the space of a query.
type Options struct {
	// Reserve takes bytes from the query's memory, or gives them back if they are negative. It counts them even if it
	// returns an error, which ends the query.
	Reserve func(bytes int) error
	// MemoryBytes is about where Reserve begins to fail. Rows go to disk well before that.
	MemoryBytes int
	// MaxBytes is what Reserve never grants more than, or 0 if that is unknown.
	MaxBytes int
	// Disk is nil if rows must stay in memory.
	Disk *Disk
}

// Space is the memory and the disk of one query. One goroutine uses it, and everything that it returns.
type Space struct {
	ctx     context.Context
	reserve func(int) error
	file    file
	// Once all holders together have more than limit, each one with more than its floor has to spill.
	used, limit, floor int
}

// NewSpace returns the space for a query in which about so many holders are in use at once. The caller must close it.
func NewSpace(ctx context.Context, o Options, holders int) *Space {
	// The garbage collector lets the heap grow to twice what is in use, which must still be within the budget.
	return &Space{
		ctx:     ctx,
		reserve: o.Reserve,
		file:    file{disk: o.Disk},
		limit:   o.MemoryBytes / 8 * 3,
		floor:   o.MemoryBytes / 8 / max(holders, 1),
	}
}

// Close removes what the query has on disk.
func (s *Space) Close() {
	if s.file.disk != nil {
		s.file.close()
	}
}

// Err returns an error once the query was canceled.
func (s *Space) Err() error { return s.ctx.Err() }

// Holder accounts for the memory of one data structure.
type Holder struct {
	space *Space
	bytes int
}

// NewHolder returns a holder without memory.
func (s *Space) NewHolder() Holder { return Holder{space: s} }

// Add records that the structure has grown by some bytes, or shrunk.
func (h *Holder) Add(bytes int) error {
	h.bytes += bytes
	h.space.used += bytes
	return h.space.reserve(bytes)
}

// Remove records that the structure has shrunk.
func (h *Holder) Remove(bytes int) { _ = h.Add(-bytes) } // giving back cannot fail

// Release records that the structure is gone.
func (h *Holder) Release() { h.Remove(h.bytes) }

// IsFull reports whether further rows belong on disk. It is false for an empty holder, so that each one makes progress.
func (h *Holder) IsFull() bool {
	s := h.space
	return s.used > s.limit && h.bytes > s.floor && s.file.disk != nil
}

// RowBytes estimates the memory of a copy of a row in a slice.
func RowBytes(row types.Row) int {
	const entryBytes = 48

	return entryBytes + types.RowSize(row)
}

// Cursor reads rows. Those of a Run belong to the caller.
type Cursor interface {
	// Next returns the next row, or false after the last one.
	Next() (types.Row, bool, error)
	// Close gives back the cursor's memory.
	Close()
}

// Drain passes the remaining rows of a cursor to each, and closes it.
func Drain(c Cursor, each func(types.Row) error) error {
	defer c.Close()

	for {
		row, ok, err := c.Next()
		if !ok {
			return err
		}
		if err := each(row); err != nil {
			return err
		}
	}
}
