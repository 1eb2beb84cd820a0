package format

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

const (
	parquetMagic = "PAR1"
	// A page and a row group end with the first row that makes them this large, before compression.
	pageBytes     = 1 << 20
	rowGroupBytes = 128 << 20
	// maxBoundBytes is the longest text that a column's statistics may have.
	maxBoundBytes = 256

	encodingPlain = 0
	encodingRLE   = 3
)

// parquetFile writes the rows of one file. It uses pages of version 1 and the plain encoding, which every reader knows. The numbers
// of fields are from parquet.thrift in the format's specification.
type parquetFile struct {
	*parquetEncoder
	w         io.Writer
	err       error
	offset    int
	chunks    []chunk // of the open row group, one for each leaf
	rows      int     // in that group
	size      int
	allRows   int
	rowGroups []thrift
	compress  func(page []byte) []byte
}

// chunk is a column of a row group.
type chunk struct {
	pages                  bytes.Buffer
	cells, nulls, size     int
	lowest, highest        []byte // nil before the first value
	repetition, definition []byte // of the open page, one for each cell
	values                 []byte
}

func (e *parquetEncoder) WriteFile(w io.Writer, rows Rows) error {
	f := &parquetFile{parquetEncoder: e, w: w, chunks: make([]chunk, len(e.leaves))}
	codec, compress, err := compressor(e.codec)
	if f.compress = compress; err != nil {
		return err
	}
	f.write([]byte(parquetMagic))
	for row := range rows.all() {
		if f.addRow(row); f.size >= rowGroupBytes {
			f.endRowGroup(codec)
		}
	}
	f.endRowGroup(codec)
	typeOrders := make([]thrift, len(e.leaves))
	for i := range typeOrders {
		typeOrders[i] = thrift{}.nested(1, thrift{})
	}
	footer := thrift{}.i32(1, 1).structs(2, e.elements).i64(3, f.allRows).structs(4, f.rowGroups).binary(6, "klamm").structs(7, typeOrders).bytes()
	f.write(append(binary.LittleEndian.AppendUint32(footer, uint32(len(footer))), parquetMagic...))
	return f.err
}

// compressor returns Parquet's number for a codec, and the codec. Neither gzip nor LZ4 can fail with these buffers.
func compressor(name string) (codec int, compress func([]byte) []byte, err error) {
	switch name {
	case "none":
		return 0, func(page []byte) []byte { return page }, nil
	case "snappy":
		return 1, func(page []byte) []byte { return snappy.Encode(nil, page) }, nil
	case "gzip":
		w := gzip.NewWriter(nil)
		return 2, func(page []byte) []byte {
			var out bytes.Buffer
			w.Reset(&out)
			_, _ = w.Write(page)
			_ = w.Close()
			return out.Bytes()
		}, nil
	case "zstd":
		w, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
		return 6, func(page []byte) []byte { return w.EncodeAll(page, nil) }, err
	case "lz4":
		var c lz4.Compressor
		return 7, func(page []byte) []byte {
			out := make([]byte, lz4.CompressBlockBound(len(page)))
			n, _ := c.CompressBlock(page, out)
			return out[:n]
		}, nil
	}
	return 0, nil, fmt.Errorf("the codec %q is not one of Parquet's", name)
}

func (f *parquetFile) write(data []byte) {
	if f.offset += len(data); f.err == nil {
		_, f.err = f.w.Write(data)
	}
}

func (f *parquetFile) addRow(row []byte) {
	f.rows, f.size = f.rows+1, f.size+len(row)
	for len(row) > 0 {
		leaf, n := binary.Uvarint(row)
		repetition, definition := row[n], row[n+1]
		size, m := binary.Uvarint(row[n+2:])
		row = row[n+2+m:]
		c := &f.chunks[leaf]
		if repetition == 0 && len(c.values)+len(c.definition) >= pageBytes {
			f.endPage(c, f.leaves[leaf])
		}
		if c.repetition, c.definition = append(c.repetition, repetition), append(c.definition, definition); size == 0 {
			c.nulls++
			continue
		}
		c.addValue(f.leaves[leaf].physical, row[:size-1])
		row = row[size-1:]
	}
}

func (c *chunk) addValue(physical int, v []byte) {
	if physical == typeByteArray {
		c.values = binary.LittleEndian.AppendUint32(c.values, uint32(len(v)))
	}
	c.values = append(c.values, v...)
	compare := bytes.Compare
	switch physical {
	case typeInt32:
		compare = func(a, b []byte) int {
			return cmp.Compare(int32(binary.LittleEndian.Uint32(a)), int32(binary.LittleEndian.Uint32(b)))
		}
	case typeInt64:
		compare = func(a, b []byte) int {
			return cmp.Compare(int64(binary.LittleEndian.Uint64(a)), int64(binary.LittleEndian.Uint64(b)))
		}
	case typeFloat, typeDouble, typeFixed: // NaN and signed bytes have orders of their own
		return
	}
	if c.lowest == nil || compare(v, c.lowest) < 0 {
		c.lowest = v
	}
	if c.highest == nil || compare(v, c.highest) > 0 {
		c.highest = v
	}
}

func (f *parquetFile) endPage(c *chunk, leaf *column) {
	page := appendLevels(appendLevels(nil, c.repetition, leaf.highest.depth), c.definition, leaf.highest.definition)
	if leaf.physical == typeBoolean {
		packed := make([]byte, (len(c.values)+7)/8)
		for i, v := range c.values {
			packed[i/8] |= v << (i % 8)
		}
		c.values = packed
	}
	page = append(page, c.values...)
	compressed := f.compress(page)
	data := thrift{}.i32(1, len(c.definition)).i32(2, encodingPlain).i32(3, encodingRLE).i32(4, encodingRLE)
	header := thrift{}.i32(1, 0).i32(2, len(page)).i32(3, len(compressed)).nested(5, data).bytes()
	c.pages.Write(header)
	c.pages.Write(compressed)
	c.cells, c.size = c.cells+len(c.definition), c.size+len(header)+len(page)
	c.repetition, c.definition, c.values = c.repetition[:0], c.definition[:0], c.values[:0]
}

// appendLevels appends levels as runs, after their size. A column whose highest level is 0 has none.
func appendLevels(dst, levels []byte, highest byte) []byte {
	if highest == 0 {
		return dst
	}
	var runs []byte
	for len(levels) > 0 {
		n := 1
		for n < len(levels) && levels[n] == levels[0] {
			n++
		}
		runs, levels = append(binary.AppendUvarint(runs, uint64(n)<<1), levels[0]), levels[n:]
	}
	return append(binary.LittleEndian.AppendUint32(dst, uint32(len(runs))), runs...)
}

func (f *parquetFile) endRowGroup(codec int) {
	if f.rows == 0 {
		return
	}
	columns, size := make([]thrift, len(f.leaves)), 0
	for i, leaf := range f.leaves {
		c := &f.chunks[i]
		f.endPage(c, leaf)
		statistics := thrift{}.i64(3, c.nulls)
		if c.lowest != nil && max(len(c.lowest), len(c.highest)) <= maxBoundBytes {
			statistics = statistics.binary(5, string(c.highest)).binary(6, string(c.lowest))
		}
		metadata := thrift{}.i32(1, leaf.physical).list(2, thriftI32, 2).varint(encodingPlain).varint(encodingRLE).list(3, thriftBinary, len(leaf.path))
		for _, name := range leaf.path {
			metadata = metadata.text(name)
		}
		metadata = metadata.i32(4, codec).i64(5, c.cells).i64(6, c.size).i64(7, c.pages.Len()).i64(9, f.offset).nested(12, statistics)
		columns[i], size = thrift{}.i64(2, 0).nested(3, metadata), size+c.size
		f.write(c.pages.Bytes())
	}
	f.rowGroups = append(f.rowGroups, thrift{}.structs(1, columns).i64(2, size).i64(3, f.rows))
	f.allRows, f.rows, f.size = f.allRows+f.rows, 0, 0
	clear(f.chunks)
}
