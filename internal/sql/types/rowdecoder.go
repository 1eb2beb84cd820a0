package types

// RowDecoder is DecodeRow for a reader that needs one row at a time, and allocates much less.
type RowDecoder struct {
	row    Row
	values Unpacker
}

// Decode is like DecodeRow, but the row is only valid until the next call. Its values stay valid.
func (r *RowDecoder) Decode(data []byte, width int) (Row, error) {
	d := decoder{data: data}
	count := d.count()
	size := max(count, width)
	if r.row == nil || len(r.row) != size {
		r.row = make(Row, size)
	}

	row := r.row
	for i := range row[:count] {
		// Rows are mostly NULL, because a query only reads the columns that it uses.
		if d.peek() == tagNull {
			d.at++
			row[i] = nil
		} else {
			row[i] = r.values.value(&d)
		}
	}
	clear(row[count:])

	if d.bad || d.left() > 0 {
		return nil, errBadEncoding
	}
	return row, nil
}

func boxInteger[T int32 | int64](s *Slab[T], n T) any {
	if n >= 0 && n <= SmallInteger {
		return n
	}
	return s.Box(n)
}
