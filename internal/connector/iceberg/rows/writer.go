package rows

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	parquetformat "github.com/parquet-go/parquet-go/format"
)

const (
	magic = "PAR1"
	// Rows are kept in blocks that grow up to a limit, so that a writer with few rows is small and none are copied twice.
	minBlockBytes = 1 << 10
	maxBlockBytes = 128 << 10
	// maxMemoryRows is the size of the rows up to which a file that never spilled stays in memory.
	maxMemoryRows = 4 << 20
	// assumedRatio is the ratio of a file's size to its rows' size, until a row group shows the real one.
	assumedRatio = 0.25
)

// Writer collects the rows of one Parquet file. One goroutine at a time may use it, independently of its encoder.
//
// It assembles the file from the library's encodings, codecs and metadata. The library's own writer keeps a page for
// each column while a file is open, and a task has a file open for each partition.
type Writer struct {
	*layout
	out output
	err error // of a failed spill, after which the file is incomplete

	// The rows since the last spill. Each block has whole rows.
	blocks       [][]byte
	capacity     int
	pendingBytes int64
	pendingRows  int64

	// The row groups in out.
	groups       []parquetformat.RowGroup
	pages        []parquetformat.OffsetIndex // of each column chunk
	statistics   []statistics                // of each leaf
	spilledBytes int64
	spilledRows  int64
}

// NewWriter returns a writer for a data file. If it needs a temporary file, it creates one in dir.
func (e *Encoder) NewWriter(dir string) *Writer {
	return &Writer{layout: e.layout, out: output{dir: dir}}
}

// Add copies the [Row.Data] of a row into the file. Gaps become null.
func (w *Writer) Add(data []byte) {
	last := len(w.blocks) - 1
	if last < 0 || len(data) > cap(w.blocks[last])-len(w.blocks[last]) {
		size := max(min(w.capacity, maxBlockBytes), minBlockBytes, len(data))
		w.blocks = append(w.blocks, newBlock(size))
		w.capacity += size
		last++
	}

	w.blocks[last] = append(w.blocks[last], data...)
	w.pendingBytes += int64(len(data))
	w.pendingRows++
}

// Rows returns the number of rows, which is the position of the next one.
func (w *Writer) Rows() int64 { return w.spilledRows + w.pendingRows }

// Buffered returns the bytes of memory that Spill would free.
func (w *Writer) Buffered() int { return w.capacity }

// Size estimates the size of the finished file.
func (w *Writer) Size() int64 {
	ratio := assumedRatio
	if w.spilledBytes > 0 {
		ratio = min(float64(w.out.size)/float64(w.spilledBytes), 1)
	}
	return w.out.size + int64(float64(w.pendingBytes)*ratio)
}

// Spill writes the buffered rows to the temporary file as a row group. After an error the writer can only be discarded.
func (w *Writer) Spill() error {
	if w.err == nil && w.pendingRows > 0 {
		if w.err = w.out.open(); w.err == nil {
			w.err = w.writeGroup()
		}
	}
	return w.err
}

// Finish returns the complete file, which the caller closes. The writer must not be used afterwards, except for Discard.
func (w *Writer) Finish() (*File, error) {
	defer w.Discard()

	if w.pendingBytes > maxMemoryRows {
		w.err = w.Spill()
	}
	if w.err == nil {
		w.err = w.writeGroup()
	}
	if w.err == nil {
		w.err = w.writeFooter()
	}
	if w.err != nil {
		return nil, w.err
	}

	f := &File{layout: w.layout, out: w.out, rows: w.spilledRows, statistics: w.statistics}
	for _, group := range w.groups {
		f.splits = append(f.splits, group.FileOffset)
	}
	w.out = output{}
	return f, nil
}

// Discard frees the writer's memory and its temporary file.
func (w *Writer) Discard() {
	_ = w.out.close() // nobody will read the file
	w.blocks, w.capacity = nil, 0
}

// writeGroup writes the buffered rows, if there are any.
func (w *Writer) writeGroup() error {
	if w.out.size == 0 {
		w.statistics = make([]statistics, len(w.leaves))
		if err := w.out.write([]byte(magic)); err != nil {
			return err
		}
	}
	if w.pendingRows == 0 {
		return nil
	}

	b := newGroupBuilder(w.layout)
	defer b.release()
	for i, block := range w.blocks {
		if err := b.add(block); err != nil {
			return err
		}
		freeBlock(block)
		w.blocks[i] = nil
	}

	group := parquetformat.RowGroup{NumRows: w.pendingRows, FileOffset: w.out.size, Ordinal: int16(len(w.groups))}
	for i := range b.chunks {
		chunk := &b.chunks[i]
		metadata, err := chunk.writeTo(&w.out, b)
		if err != nil {
			return err
		}

		metadata.PathInSchema = w.paths[i]
		group.Columns = append(group.Columns, parquetformat.ColumnChunk{MetaData: metadata})
		group.TotalByteSize += metadata.TotalUncompressedSize
		group.TotalCompressedSize += metadata.TotalCompressedSize
		w.pages = append(w.pages, parquetformat.OffsetIndex{PageLocations: chunk.locations})
		w.statistics[i].merge(chunk.column, &chunk.statistics)
	}
	w.groups = append(w.groups, group)

	w.spilledBytes += w.pendingBytes
	w.spilledRows += w.pendingRows
	w.pendingBytes, w.pendingRows = 0, 0
	w.blocks, w.capacity = nil, 0
	return nil
}

// writeFooter writes the offset indexes, which readers use to find a row's page, and then the metadata.
func (w *Writer) writeFooter() error {
	var tail []byte
	for i := range w.pages {
		index, err := marshal(&w.pages[i])
		if err != nil {
			return err
		}

		chunk := &w.groups[i/len(w.leaves)].Columns[i%len(w.leaves)]
		chunk.OffsetIndexOffset = w.out.size + int64(len(tail))
		chunk.OffsetIndexLength = int32(len(index))
		tail = append(tail, index...)
	}

	// Without the order, readers ignore the bounds of strings and decimals.
	order := parquetformat.ColumnOrder{Value: &parquetformat.TypeDefinedOrder{}}
	footer, err := marshal(&parquetformat.FileMetaData{
		Version:      1,
		Schema:       w.elements,
		NumRows:      w.spilledRows,
		RowGroups:    w.groups,
		CreatedBy:    createdBy,
		ColumnOrders: slices.Repeat([]parquetformat.ColumnOrder{order}, len(w.leaves)),
	})
	if err != nil {
		return err
	}

	tail = binary.LittleEndian.AppendUint32(append(tail, footer...), uint32(len(footer)))
	return w.out.write(append(tail, magic...))
}

// largeBlocks saves allocating and clearing memory for every row.
var largeBlocks = sync.Pool{New: func() any { return new([maxBlockBytes]byte) }}

func newBlock(size int) []byte {
	if size == maxBlockBytes {
		return largeBlocks.Get().(*[maxBlockBytes]byte)[:0]
	}
	return make([]byte, 0, size)
}

func freeBlock(block []byte) {
	if cap(block) == maxBlockBytes {
		largeBlocks.Put((*[maxBlockBytes]byte)(block[:maxBlockBytes]))
	}
}

// createdBy has the form that Java's reader parses; it distrusts the bounds of strings otherwise. The version is this
// writer's own, so that readers could work around its bugs.
const createdBy = "klamm version 1.0.0 (build iceberg)"

func marshal(v any) ([]byte, error) {
	data, err := thrift.Marshal(&thrift.CompactProtocol{}, v)
	if err != nil {
		return nil, fmt.Errorf("encode Parquet's metadata: %w", err)
	}
	return data, nil
}
