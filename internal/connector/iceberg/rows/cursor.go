package rows

import (
	"encoding/binary"
	"errors"
	"io"
	"math"

	"github.com/parquet-go/parquet-go"

	"github.com/klamm/klamm/internal/connector/storage/format"
)

const (
	// batchValues is how many values a cursor decodes at once.
	batchValues = 256
	// seekRows is the minimum distance at which a cursor looks up a row's page instead of skipping the rows before it.
	seekRows = 1024
)

// cursor reads the cells of one of the table's leaves from a column of a file.
type cursor struct {
	leaf        *column
	source      int    // the file's column, or -1 if every row has one null
	missing     bool   // the file lacks the leaf, and the source gives only levels
	repeated    bool   // the source has repetition levels
	depth       byte   // deeper repetitions of the source do not concern the leaf
	definitions []byte // the table's level for each of the file's
	conversion  conversion

	chunk  parquet.ColumnChunk
	pages  parquet.Pages
	page   parquet.Page
	values parquet.ValueReader // of page, or nil after its last value
	batch  []parquet.Value     // aliases page
	next   int                 // in batch
}

func (c *cursor) open(chunk parquet.ColumnChunk) {
	c.chunk, c.pages = chunk, chunk.Pages()
	if c.batch == nil {
		c.batch = make([]parquet.Value, 0, batchValues)
	}
}

func (c *cursor) close() {
	c.releasePage()
	if c.pages != nil {
		_ = c.pages.Close() // it only returns buffers
		c.pages = nil
	}
}

func (c *cursor) releasePage() {
	parquet.Release(c.page)
	c.page, c.values = nil, nil
	c.batch, c.next = c.batch[:0], 0
}

// appendRow appends the cells of the next row.
func (c *cursor) appendRow(row []byte) ([]byte, error) {
	if c.source < 0 {
		return format.AppendNull(row, c.leaf.firstLeaf, 0, c.definitions[0]), nil
	}

	if !c.repeated && c.next < len(c.batch) {
		c.next++
		return c.appendCell(row, &c.batch[c.next-1])
	}

	for isFirst := true; isFirst || c.repeated; isFirst = false {
		v, err := c.nextInRow(isFirst)
		if v == nil {
			return row, err
		}
		if row, err = c.appendCell(row, v); err != nil {
			return row, err
		}
	}
	return row, nil
}

// skip moves from one row of the row group to a later one.
func (c *cursor) skip(from, to int64) error {
	if c.source < 0 {
		return nil
	}

	// Without an index, the library would seek from the first page each time.
	if to-from >= seekRows {
		_, err := c.chunk.OffsetIndex()
		if err == nil {
			c.releasePage()
			return c.pages.SeekToRow(to)
		}
		if !errors.Is(err, parquet.ErrMissingOffsetIndex) {
			return c.leaf.errorf("read the offset index: %w", err)
		}
	}

	for range to - from {
		for isFirst := true; isFirst || c.repeated; isFirst = false {
			v, err := c.nextInRow(isFirst)
			if err != nil {
				return err
			}
			if v == nil {
				break
			}
		}
	}
	return nil
}

// nextInRow returns the first value of the next row, or else the next value of this row or nil.
func (c *cursor) nextInRow(isFirst bool) (*parquet.Value, error) {
	if c.next == len(c.batch) {
		switch more, err := c.fill(); {
		case err != nil:
			return nil, c.leaf.errorf("read the column: %w", err)
		case !more && isFirst:
			return nil, c.leaf.errorf("the file's column has fewer rows than its row group")
		case !more:
			return nil, nil
		}
	}

	v := &c.batch[c.next]
	if !isFirst && v.RepetitionLevel() == 0 {
		return nil, nil
	}
	c.next++
	return v, nil
}

// fill decodes the next batch, and reports false at the end of the chunk.
func (c *cursor) fill() (more bool, err error) {
	for {
		if c.values == nil {
			c.releasePage()
			if c.page, err = c.pages.ReadPage(); err == io.EOF {
				return false, nil
			} else if err != nil {
				return false, err
			}
			c.values = c.page.Values()
		}

		n, err := c.values.ReadValues(c.batch[:batchValues])
		c.batch, c.next = c.batch[:n], 0
		if err == io.EOF {
			c.values = nil
		} else if err != nil {
			return false, err
		}
		if n > 0 {
			return true, nil
		}
	}
}

func (c *cursor) appendCell(row []byte, v *parquet.Value) ([]byte, error) {
	leaf := c.leaf
	repetition := byte(v.RepetitionLevel())
	definition := c.definitions[min(v.DefinitionLevel(), len(c.definitions)-1)]

	switch {
	case repetition > c.depth:
		return row, nil
	case definition == forbiddenLevel:
		return row, leaf.errorf("%w: it has null in a required column", ErrForeign)
	case definition < leaf.definition:
		return format.AppendNull(row, leaf.firstLeaf, repetition, definition), nil
	}

	// Most values need no conversion.
	switch {
	case c.conversion == fromInt64 && leaf.width == 8:
		return format.AppendNumber(row, leaf.firstLeaf, repetition, definition, v.Uint64(), 8), nil
	case c.conversion == fromInt32 && leaf.width == 4:
		return format.AppendNumber(row, leaf.firstLeaf, repetition, definition, v.Uint64(), 4), nil
	}

	var buffer [16]byte
	value, ok := c.convert(&buffer, v)
	if !ok {
		return row, leaf.errorf("%w: a value is out of range for the type %s", ErrForeign, leaf.typeName())
	}
	return format.AppendCell(row, leaf.firstLeaf, repetition, definition, value), nil
}

// convert returns the cell's value for a stored one, in the buffer or the page.
func (c *cursor) convert(buffer *[16]byte, v *parquet.Value) (value []byte, ok bool) {
	width := c.leaf.width

	var n int64
	switch c.conversion {
	case fromBytes:
		return v.ByteArray(), true
	case fromFloat:
		return appendFloat(buffer[:0], float64(v.Float()), width), true
	case fromDouble:
		return appendFloat(buffer[:0], v.Double(), width), true
	case fromDecimalBytes:
		return c.convertDecimal(buffer, shortest(v.ByteArray()))
	case fromBoolean:
		if v.Boolean() {
			n = 1
		}
	case fromInt32:
		n = int64(v.Int32())
	case fromInt64:
		n = v.Int64()
	case fromMillis:
		if n = v.Int64(); n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return nil, false
		}
		n *= 1000
	}

	if width > 8 {
		binary.BigEndian.PutUint64(buffer[:], uint64(n>>63))
		binary.BigEndian.PutUint64(buffer[8:], uint64(n))
		return buffer[len(buffer)-width:], true
	}
	binary.LittleEndian.PutUint64(buffer[:], uint64(n))
	return buffer[:width], width != 4 || n == int64(int32(n))
}

// convertDecimal converts big-endian two's complement.
func (c *cursor) convertDecimal(buffer *[16]byte, digits []byte) (value []byte, ok bool) {
	width := c.leaf.width
	if len(digits) == 0 || len(digits) > width {
		return nil, false
	}

	start := len(buffer) - len(digits)
	for i := range start {
		buffer[i] = byte(int8(digits[0]) >> 7)
	}
	copy(buffer[start:], digits)
	if width > 8 {
		return buffer[len(buffer)-width:], true
	}

	binary.LittleEndian.PutUint64(buffer[:], binary.BigEndian.Uint64(buffer[8:]))
	return buffer[:width], true
}
