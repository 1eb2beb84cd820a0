package spill

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// Buffer keeps rows in order: the first ones in memory, and the rest on disk.
type Buffer struct {
	memory Holder
	rows   []types.Row
	rest   *Run // may be nil
}

// NewBuffer returns an empty buffer. The caller must close it.
func (s *Space) NewBuffer() *Buffer { return &Buffer{memory: s.NewHolder()} }

// IsEmpty reports whether it has no rows.
func (b *Buffer) IsEmpty() bool { return len(b.rows) == 0 }

// Add appends a copy of a row. No row may be added after Each.
func (b *Buffer) Add(row types.Row) error {
	if b.rest == nil && b.memory.IsFull() {
		b.rest = b.memory.space.NewRun()
	}
	if b.rest != nil {
		return b.rest.Add(row)
	}

	b.rows = append(b.rows, slices.Clone(row))
	return b.memory.Add(RowBytes(row))
}

// Each passes the rows to each, which must not change them, and which may call Each too.
func (b *Buffer) Each(each func(types.Row) error) error {
	for _, row := range b.rows {
		if err := b.memory.space.Err(); err != nil {
			return err
		}
		if err := each(row); err != nil {
			return err
		}
	}
	if b.rest == nil {
		return nil
	}

	if err := b.rest.Finish(); err != nil {
		return err
	}
	return b.rest.Each(each)
}

// Close empties the buffer.
func (b *Buffer) Close() {
	if b.rest != nil {
		b.rest.Close()
	}

	b.rows, b.rest = nil, nil
	b.memory.Release()
}
