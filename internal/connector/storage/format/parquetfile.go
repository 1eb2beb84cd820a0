package format

import (
	"fmt"
	"io"
	"math"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
)

const (
	// A page and a row group end with the first batch that makes them this large, before compression.
	maxPageBytes  = 1 << 20
	rowGroupBytes = 128 << 20
	// minPageBytes is the least that the writer reserves for each column.
	minPageBytes = 4 << 10
	// minBatchBytes of rows go to the writer together, because each call has a cost.
	minBatchBytes = 32 << 10
)

// WriteFile uses pages of version 1 and the plain encoding, which every reader knows.
func (e *parquetEncoder) WriteFile(w io.Writer, rows Rows) error {
	options, err := e.writerOptions(len(rows))
	if err != nil {
		return err
	}
	writer := parquet.NewWriter(w, options...)

	cells := make([][]parquet.Value, len(e.leaves))
	batchBytes, groupBytes := 0, 0
	for row := range rows.all() {
		e.splitRow(row, cells)
		batchBytes += len(row)
		if batchBytes < minBatchBytes {
			continue
		}

		if err := writeCells(writer.ColumnWriters(), cells); err != nil {
			return err
		}
		groupBytes += batchBytes
		batchBytes = 0

		if groupBytes >= rowGroupBytes {
			if err := writer.Flush(); err != nil {
				return err
			}
			groupBytes = 0
		}
	}

	if err := writeCells(writer.ColumnWriters(), cells); err != nil {
		return err
	}
	return writer.Close()
}

// writeCells writes the cells of whole rows, and empties the list of each leaf.
func writeCells(columns []*parquet.ColumnWriter, cells [][]parquet.Value) error {
	for leaf, column := range columns {
		if len(cells[leaf]) == 0 {
			continue
		}
		if _, err := column.WriteRowValues(cells[leaf]); err != nil {
			return err
		}
		cells[leaf] = cells[leaf][:0]
	}
	return nil
}

func (e *parquetEncoder) writerOptions(fileBytes int) ([]parquet.WriterOption, error) {
	codec, ok := map[string]compress.Codec{
		"none":   &parquet.Uncompressed,
		"snappy": &parquet.Snappy,
		"gzip":   &parquet.Gzip,
		"zstd":   &parquet.Zstd,
		"lz4":    &parquet.Lz4Raw,
	}[e.options.Codec]
	if !ok {
		return nil, fmt.Errorf("the codec %q is not one of Parquet's", e.options.Codec)
	}

	// The writer allocates a whole page for each column at once, which a small file with thousands of columns must not cost.
	pageBytes := min(max(fileBytes/len(e.leaves), minPageBytes), maxPageBytes)
	options := []parquet.WriterOption{
		parquet.NewSchema("record", e.root.node),
		&parquet.WriterConfig{CreatedBy: "klamm"},
		parquet.Compression(codec),
		parquet.DataPageVersion(1),
		parquet.DataPageStatistics(false),
		parquet.DefaultEncoding(&parquet.Plain),
		parquet.PageBufferSize(pageBytes),
		parquet.ColumnPageBuffers(parquet.NewChunkBufferPool(minPageBytes)),
	}
	for _, leaf := range e.leaves {
		if _, ok := leaf.node.Type().(unboundedFloat); ok {
			options = append(options, parquet.SkipPageBounds(leaf.path...))
		}
	}
	return options, nil
}

// splitRow appends the cells of a row to those of their leaves. They alias the row.
func (e *parquetEncoder) splitRow(row []byte, cells [][]parquet.Value) {
	var cell Cell
	for len(row) > 0 {
		row = cell.Cut(row)

		value := parquet.NullValue()
		if cell.Value != nil {
			value = e.leaves[cell.Leaf].kind.Value(cell.Value)
		}
		cells[cell.Leaf] = append(cells[cell.Leaf], value.Level(int(cell.Repetition), int(cell.Definition), cell.Leaf))
	}
}

// unboundedFloat is a floating-point column without bounds. Bounds leave out NaN, so readers that trust them would skip its rows.
type unboundedFloat struct{ parquet.Type }

// NewColumnIndexer corrects the page index of a column without bounds, in which the library says that every value is 0.
func (t unboundedFloat) NewColumnIndexer(sizeLimit int) parquet.ColumnIndexer {
	indexer := unboundedIndexer{
		ColumnIndexer: t.Type.NewColumnIndexer(sizeLimit),
		lowest:        parquet.DoubleValue(math.Inf(-1)),
		highest:       parquet.DoubleValue(math.Inf(1)),
	}
	if t.Kind() == parquet.Float {
		indexer.lowest = parquet.FloatValue(float32(math.Inf(-1)))
		indexer.highest = parquet.FloatValue(float32(math.Inf(1)))
	}
	return indexer
}

type unboundedIndexer struct {
	parquet.ColumnIndexer
	lowest, highest parquet.Value
}

func (i unboundedIndexer) IndexPage(values, nulls int64, _, _ parquet.Value) {
	i.ColumnIndexer.IndexPage(values, nulls, i.lowest, i.highest)
}
