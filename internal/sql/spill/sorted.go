package spill

import "github.com/klamm/klamm/internal/sql/types"

// SortedRows is the Cursor of a Sorter. A row is valid until the next one is read, and its values for ever.
type SortedRows struct {
	sorter  *Sorter
	entries entryCursor
	// ahead is nil unless entries is a large memoryCursor, which it then follows.
	ahead    *unpackedAhead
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

// rowsInMemory returns the rows of a sorter that has written no runs.
func (s *Sorter) rowsInMemory() (*SortedRows, error) {
	sorted, err := s.sort()
	if err != nil {
		return nil, err
	}

	// The helper only saves time, so it must not take memory that the query needs.
	rows, space := &SortedRows{sorter: s, entries: sorted}, s.memory.space
	if len(sorted.items) < manyItems || s.widest > aheadBytes || space.used+aheadMemory > space.limit {
		return rows, nil
	}
	if err := s.memory.Add(aheadMemory); err != nil {
		return nil, err
	}

	rows.ahead = unpackAhead(sorted.entries, sorted.items)
	return rows, nil
}

// Next implements Cursor.
func (r *SortedRows) Next() (_ types.Row, ok bool, err error) {
	if err := r.makeRoom(); err != nil {
		return nil, false, err
	}
	if r.ahead != nil {
		return r.nextAhead()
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

func (r *SortedRows) nextAhead() (row types.Row, ok bool, err error) {
	sorted := r.entries.(*memoryCursor)
	if ok, err := sorted.hasMore(); !ok {
		r.Close()
		return nil, false, err
	}

	sorted.read++
	r.key, row, err = r.ahead.next()
	return row, err == nil, err
}

// Key returns the key of the last row. It is valid as long as that.
func (r *SortedRows) Key() []byte { return r.key }

// makeRoom moves the remaining rows to disk if later operators need their memory, which an arena cannot give back row by row.
func (r *SortedRows) makeRoom() error {
	s := r.sorter
	if !s.memory.IsFull() {
		return nil
	}

	r.stopAhead()
	run, err := s.write(r.entries)
	s.runs = append(s.runs, run)
	r.entries = run.open()
	return err
}

// Close implements Cursor.
func (r *SortedRows) Close() {
	r.stopAhead()
	r.entries.Close()
}

func (r *SortedRows) stopAhead() {
	if r.ahead != nil {
		r.ahead.stop()
		r.ahead = nil
	}
}

// memoryCursor reads the entries of an arena in the order of some items.
type memoryCursor struct {
	entries arena
	items   []item
	read    int
	memory  *Holder
}

func (c *memoryCursor) nextBytes() ([]byte, bool, error) {
	if ok, err := c.hasMore(); !ok {
		return nil, false, err
	}
	return c.take(), true, nil
}

// hasMore also reports false once the query was canceled.
func (c *memoryCursor) hasMore() (bool, error) {
	if c.read == len(c.items) {
		return false, nil
	}

	err := c.memory.space.Err()
	return err == nil, err
}

func (c *memoryCursor) take() []byte {
	if c.read%touchedAtOnce == 0 {
		touch(&c.entries, c.items[c.read:min(c.read+touchedAtOnce, len(c.items))])
	}

	c.read++
	return c.entries.get(c.items[c.read-1].ref)
}

// Close implements entryCursor.
func (c *memoryCursor) Close() {
	c.memory.Release()
	*c = memoryCursor{memory: c.memory}
}
