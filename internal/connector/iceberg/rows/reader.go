package rows

import (
	"errors"
	"fmt"
	"io"
	"slices"

	ice "github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/klamm/klamm/internal/connector/storage/format"
)

const (
	// tailBytes are read first. They have the footer, and all of a small file.
	tailBytes = 1 << 20
	// readBytes is about how much of a file a reader holds. A larger row group is read in pieces of each column.
	readBytes = 32 << 20
	// sparseBytes takes its place if only a few rows are wanted.
	sparseBytes = 4 << 20

	minPieceBytes = 64 << 10
	maxPieceBytes = 4 << 20
)

// Read visits every row of a data file of the table, as [Row.Data] of the encoder's schema that is valid during the call.
// It matches columns by field id, and leaves out those that the schema lacks. It may return [ErrForeign] after some rows.
//
// Read, ReadAt and Keys may run at the same time as the encoder's other methods.
func (e *Encoder) Read(file io.ReaderAt, size int64, visit func(position int64, data []byte) error) error {
	r, err := e.open(file, size, e.root.children)
	if err != nil {
		return err
	}
	return r.readAll(visit)
}

// ReadAt is like Read for the rows at some positions. It visits a repeated position once.
func (e *Encoder) ReadAt(file io.ReaderAt, size int64, sortedPositions []int64,
	visit func(position int64, data []byte) error,
) error {
	r, err := e.open(file, size, e.root.children)
	if err != nil {
		return err
	}
	return r.readAt(sortedPositions, visit)
}

// Origin is what a row says about its record.
type Origin struct {
	// Partition is -1 if the row has none, as when another program has written it.
	Partition int32
	// Micros is the record's timestamp, or 0.
	Micros int64
}

// Keys visits the [Row.Key] of every row of a data file, which is valid during the call.
func (e *Encoder) Keys(file io.ReaderAt, size int64, visit func(position int64, key []byte, from Origin) error) error {
	var columns []*column
	for i, c := range e.root.children {
		if i == e.metadata.partition || i == e.metadata.timestamp || slices.Contains(e.keys, c) {
			columns = append(columns, c)
		}
	}
	r, err := e.open(file, size, columns)
	if err != nil {
		return err
	}

	var key []byte
	return r.readAll(func(position int64, data []byte) error {
		row := cells{data: data}
		key = appendKey(key[:0], e.options.Key, e.keys, row)

		return visit(position, key, Origin{
			Partition: int32(e.numberIn(row, e.metadata.partition, -1)),
			Micros:    e.numberIn(row, e.metadata.timestamp, 0),
		})
	})
}

// numberIn returns the value of a top-level column, or ifNull. The index is -1 for a column that the table lacks.
func (e *Encoder) numberIn(row cells, index int, ifNull int64) int64 {
	var cell format.Cell
	if index >= 0 {
		row.first(e.root.children[index], &cell)
	}

	if cell.Value == nil {
		return ifNull
	}
	return numberOf(cell.Value)
}

func (e *Encoder) open(file io.ReaderAt, size int64, columns []*column) (*reader, error) {
	r, err := openReader(file, size, columns)
	if err != nil {
		return nil, err
	}

	// Readers take such a column's value from the manifest, so it is not null.
	for _, f := range e.partitioner.fields {
		_, isIdentity := f.transform.(ice.IdentityTransform)
		isMissing := func(c *cursor) bool { return c.leaf == f.source && c.missing }
		if isIdentity && slices.ContainsFunc(r.cursors, isMissing) {
			return nil, f.source.errorf("%w: it lacks this column, by which the table is partitioned", ErrForeign)
		}
	}
	return r, nil
}

// reader assembles rows from the columns of a Parquet file.
type reader struct {
	source  *prefetcher
	file    *parquet.File
	cursors []*cursor // one for each leaf, in order
	row     []byte
}

// openReader returns a reader for some of the top-level columns of a layout.
func openReader(file io.ReaderAt, size int64, columns []*column) (*reader, error) {
	source, err := newPrefetcher(file, size)
	if err != nil {
		return nil, err
	}

	leaves := 1
	for _, c := range columns {
		leaves += c.endLeaf - c.firstLeaf
	}
	piece := maxPieceBytes
	for piece > minPieceBytes && piece*leaves > readBytes {
		piece /= 2
	}

	r := &reader{source: source}
	r.file, err = parquet.OpenFile(source, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true),
		parquet.SkipMagicBytes(true), parquet.ReadBufferSize(piece))
	if err != nil {
		return nil, fmt.Errorf("open a Parquet file: %w", err)
	}

	r.cursors, err = projectFields(nil, columns, r.file.Root(), []byte{0})
	return r, err
}

func (r *reader) readAll(visit func(position int64, data []byte) error) error {
	defer r.closeGroup()

	var position int64
	for i, group := range r.file.RowGroups() {
		if group.NumRows() == 0 {
			continue
		}
		if err := r.openGroup(i, readBytes); err != nil {
			return err
		}

		for range group.NumRows() {
			if err := r.readRow(); err != nil {
				return err
			}
			if err := visit(position, r.row); err != nil {
				return err
			}
			position++
		}
	}
	return nil
}

func (r *reader) readAt(positions []int64, visit func(position int64, data []byte) error) error {
	defer r.closeGroup()
	if !slices.IsSorted(positions) || len(positions) > 0 && positions[0] < 0 {
		return errors.New("the positions of rows are negative or not sorted")
	}

	var start int64
	for i, group := range r.file.RowGroups() {
		n, _ := slices.BinarySearch(positions, start+group.NumRows())
		if err := r.readGroupAt(i, start, positions[:n], visit); err != nil {
			return err
		}
		positions = positions[n:]
		start += group.NumRows()
	}

	if len(positions) > 0 {
		return fmt.Errorf("the file has %d rows, and none at position %d", start, positions[0])
	}
	return nil
}

// readGroupAt reads rows of the row group that begins at the position start.
func (r *reader) readGroupAt(group int, start int64, positions []int64, visit func(int64, []byte) error) error {
	if len(positions) == 0 {
		return nil
	}

	limit := int64(sparseBytes)
	if int64(len(positions))*pageValues >= r.file.RowGroups()[group].NumRows() {
		limit = readBytes
	}
	if err := r.openGroup(group, limit); err != nil {
		return err
	}

	next := start
	for _, position := range positions {
		if position < next {
			continue
		}

		for _, c := range r.cursors {
			if err := c.skip(next-start, position-start); err != nil {
				return err
			}
		}
		if err := r.readRow(); err != nil {
			return err
		}
		if err := visit(position, r.row); err != nil {
			return err
		}
		next = position + 1
	}
	return nil
}

// openGroup moves the cursors to a row group, and fetches their columns at once if they are no larger than the limit.
func (r *reader) openGroup(group int, limit int64) error {
	r.closeGroup()

	var wanted []span
	for _, c := range r.cursors {
		if c.source < 0 {
			continue
		}

		chunks := r.file.RowGroups()[group].ColumnChunks()
		c.open(chunks[c.source])

		metadata := &r.file.Metadata().RowGroups[group].Columns[c.source].MetaData
		start := metadata.DataPageOffset
		if metadata.DictionaryPageOffset != 0 {
			start = metadata.DictionaryPageOffset
		}
		wanted = append(wanted, span{start: start, end: start + metadata.TotalCompressedSize})
	}
	return r.source.prefetch(wanted, limit)
}

func (r *reader) closeGroup() {
	for _, c := range r.cursors {
		c.close()
	}
}

func (r *reader) readRow() (err error) {
	r.row = r.row[:0]
	for _, c := range r.cursors {
		if r.row, err = c.appendRow(r.row); err != nil {
			return err
		}
	}
	return nil
}
