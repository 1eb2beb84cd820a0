package spill

import "github.com/klamm/klamm/internal/sql/types"

// SortedRows is the Cursor of a Sorter. A row is valid until the next one is read, and its values for ever.
type SortedRows struct {
	sorter   *Sorter
	entries  entryCursor
	unpacker types.Unpacker
	key      []byte
	row      types.Row
}

// entryCursor reads the entries of a sorter.
type entryCursor interface {
	// nextBytes returns the next entry, which is valid until its next call, or false after the last one.
	nextBytes() ([]byte, bool, error)
	Close()
}

// Next implements Cursor.
func (r *SortedRows) Next() (types.Row, bool, error) {
	if err := r.makeRoom(); err != nil {
		return nil, false, err
	}

	entry, ok, err := r.entries.nextBytes()
	if !ok {
		r.Close()
		return nil, false, err
	}

	var packed []byte
	r.key, packed = cutSized(entry)
	r.row, err = r.unpacker.AppendRow(r.row[:0], packed)
	return r.row, err == nil, err
}

// Key returns the key of the last row. It is valid as long as that.
func (r *SortedRows) Key() []byte { return r.key }

// makeRoom moves the remaining rows to disk if later operators need their memory, which an arena cannot give back row by row.
func (r *SortedRows) makeRoom() error {
	s := r.sorter
	if !s.memory.IsFull() {
		return nil
	}

	run, err := s.write(r.entries)
	s.runs = append(s.runs, run)
	r.entries = run.open()
	return err
}

// Close implements Cursor.
func (r *SortedRows) Close() { r.entries.Close() }

// memoryCursor reads the entries of an arena in the order of some items.
type memoryCursor struct {
	entries arena
	items   []item
	read    int
	memory  *Holder
}

func (c *memoryCursor) nextBytes() ([]byte, bool, error) {
	if c.read == len(c.items) {
		return nil, false, nil
	}
	if err := c.memory.space.Err(); err != nil {
		return nil, false, err
	}

	if c.read%touchedAtOnce == 0 {
		touch(&c.entries, c.items[c.read:min(c.read+touchedAtOnce, len(c.items))])
	}

	c.read++
	return c.entries.get(c.items[c.read-1].ref), true, nil
}

// Close implements entryCursor.
func (c *memoryCursor) Close() {
	c.memory.Release()
	*c = memoryCursor{memory: c.memory}
}
