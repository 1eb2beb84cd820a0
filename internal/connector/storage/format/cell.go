package format

import "encoding/binary"

// Cell is one value of a Parquet column, as the specification describes under "Nested Encoding". A row is a series of
// cells: the leaf's number, the repetition level, the definition level, the size plus one or 0 for null, and the bytes.
type Cell struct {
	// Leaf is the column's number.
	Leaf int
	// Repetition and Definition are the value's levels.
	Repetition, Definition byte
	// Value is in the plain encoding, without a length, and a boolean is a byte. It is nil for null.
	Value []byte
}

// AppendCell appends a cell that is not null to a row.
func AppendCell[T string | []byte](row []byte, leaf int, repetition, definition byte, value T) []byte {
	if leaf < 0x80 && len(value) < 0x7f {
		return append(append(row, byte(leaf), repetition, definition, byte(len(value)+1)), value...)
	}

	row = append(binary.AppendUvarint(row, uint64(leaf)), repetition, definition)
	return append(binary.AppendUvarint(row, uint64(len(value))+1), value...)
}

// AppendNumber appends a cell whose value is the low bytes of a number, at most eight.
func AppendNumber(row []byte, leaf int, repetition, definition byte, n uint64, size int) []byte {
	row = append(binary.AppendUvarint(row, uint64(leaf)), repetition, definition, byte(size+1))
	return binary.LittleEndian.AppendUint64(row, n)[:len(row)+size]
}

// AppendNull appends a cell without a value to a row.
func AppendNull(row []byte, leaf int, repetition, definition byte) []byte {
	return append(binary.AppendUvarint(row, uint64(leaf)), repetition, definition, 0)
}

// Cut sets c to the first cell of a row, which it aliases, and returns the rest of the row.
func (c *Cell) Cut(row []byte) []byte {
	leaf, n := uint64(row[0]), 1
	if leaf >= 0x80 {
		leaf, n = binary.Uvarint(row)
	}
	c.Leaf = int(leaf)
	c.Repetition, c.Definition = row[n], row[n+1]

	size, m := uint64(row[n+2]), 1
	if size >= 0x80 {
		size, m = binary.Uvarint(row[n+2:])
	}
	row = row[n+2+m:]

	if size == 0 {
		c.Value = nil
		return row
	}
	c.Value = row[:size-1]
	return row[size-1:]
}
