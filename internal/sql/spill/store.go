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

	prefetched []ref
	touched    byte // only keeps the compiler from dropping reads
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

// Prefetch brings some rows into the processor's cache, which takes much less time than it saves for reading them one by one.
func (s *Store) Prefetch(rows []uint32) {
	var touched byte

	s.prefetched = s.prefetched[:0]
	for _, row := range rows {
		if i := int(row) - s.first.Len(); i >= 0 {
			s.prefetched = append(s.prefetched, s.refs.At(i)[0])
			continue
		}

		for _, v := range s.first.At(int(row)) {
			touched += types.Touch(v)
		}
	}

	for _, at := range s.prefetched {
		touched += s.packed.touch(at)
	}
	s.touched = touched
}
