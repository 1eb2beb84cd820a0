package spill

import "github.com/klamm/klamm/internal/sql/types"

// mostUnpackedBytes is how much of a Store has values that are ready for use.
const mostUnpackedBytes = 1 << 20

// Store keeps rows of one width in memory, for a caller that reads them in any order. The first ones are the quickest to read,
// and the others are packed. The zero value is empty.
type Store struct {
	first      List[any]
	firstBytes int

	packed   arena
	refs     List[ref]
	buffer   []byte
	unpacker types.Unpacker
}

// Len returns the number of rows.
func (s *Store) Len() int { return s.first.Len() + s.refs.Len() }

// Add appends a copy of a row, and returns the bytes that it has allocated.
func (s *Store) Add(row types.Row) (allocated int) {
	const refBytes = 8

	if s.firstBytes < mostUnpackedBytes {
		allocated = types.RowSize(row)
		s.first.Add(row...)
		s.firstBytes += allocated
		return allocated
	}

	s.buffer = types.PackRow(s.buffer[:0], row)
	at, allocated := s.packed.add(s.buffer)
	s.refs.Add(at)
	return allocated + refBytes
}

// Read puts the first values of row i into some columns of another.
func (s *Store) Read(i int, into types.Row, columns []int) error {
	if i >= s.first.Len() {
		return s.unpacker.SetColumns(into, columns, s.packed.get(s.refs.At(i - s.first.Len())[0]))
	}

	values := s.first.At(i)
	for j, column := range columns {
		into[column] = values[j]
	}
	return nil
}
