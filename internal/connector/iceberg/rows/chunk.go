package rows

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"slices"

	"github.com/parquet-go/parquet-go/encoding/rle"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	parquetformat "github.com/parquet-go/parquet-go/format"
)

// footerBound is the length to which a row group's bounds are shortened. It is enough for the paths in delete files.
const footerBound = 256

// dictionaryEncoding is what Java's library writes into pages of version 1, so every reader knows it.
//
//lint:ignore SA1019 its successor is for files of version 2
const dictionaryEncoding = parquetformat.PlainDictionary

// chunk builds the pages of one leaf in a row group.
// They are of version 1, and plain or with a dictionary, which every reader knows.
type chunk struct {
	column   *column
	width    int
	repeated bool

	// The current page. Booleans are still bytes.
	definitions, repetitions, plain []byte
	nulls                           int

	// The earlier pages. Those with a dictionary come first.
	pages           []byte
	locations       []parquetformat.PageLocation // within pages
	rows            int64
	rawBytes        int64
	dictionaryPages int32
	dictionary      dictionary
	usesDictionary  bool // for the next page
	statistics      statistics
}

// reset keeps only the buffers.
func (c *chunk) reset(leaf *column) {
	c.dictionary.reset()
	physical := leaf.physicalType()

	*c = chunk{
		column:      leaf,
		width:       leaf.width,
		repeated:    leaf.depth > 0,
		definitions: c.definitions[:0],
		repetitions: c.repetitions[:0],
		plain:       c.plain[:0],
		pages:       c.pages[:0],
		dictionary:  c.dictionary,
		// Java's writer has no dictionaries for these types, so its readers are hardly tested with them.
		usesDictionary: physical != parquetformat.Boolean && physical != parquetformat.FixedLenByteArray,
	}
}

// endPage encodes the current page, if it has values.
func (c *chunk) endPage(b *groupBuilder) error {
	count := len(c.definitions)
	if count == 0 {
		return nil
	}
	if c.nulls > 0 && c.column.definition == 0 {
		return c.column.errorf("a row's value is unavailable, and the column is required; make the column optional")
	}

	rows := count
	b.page = b.page[:0]
	if c.repeated {
		for i, level := range c.repetitions {
			if level == gapLevel {
				c.repetitions[i] = 0
			}
		}
		rows = bytes.Count(c.repetitions, []byte{0})
	}
	if err := b.appendLevels(c.repetitions, c.column.depth); err != nil {
		return err
	}
	if err := b.appendLevels(c.definitions, c.column.definition); err != nil {
		return err
	}

	encoding, err := c.appendValues(b, count-c.nulls)
	if err != nil {
		return err
	}

	start := len(c.pages)
	c.pages, err = c.appendPage(c.pages, b, b.page, parquetformat.PageHeader{
		Type: parquetformat.DataPage,
		DataPageHeader: thrift.New(parquetformat.DataPageHeader{
			NumValues:               int32(count),
			Encoding:                encoding,
			DefinitionLevelEncoding: parquetformat.RLE,
			RepetitionLevelEncoding: parquetformat.RLE,
			Statistics:              parquetformat.Statistics{NullCount: int64(c.nulls)},
		}),
	})
	c.locations = append(c.locations, parquetformat.PageLocation{
		Offset:             int64(start),
		CompressedPageSize: int32(len(c.pages) - start),
		FirstRowIndex:      c.rows,
	})

	c.rows += int64(rows)
	c.statistics.values += int64(count)
	c.statistics.nulls += int64(c.nulls)
	c.definitions = c.definitions[:0]
	c.repetitions = c.repetitions[:0]
	c.plain = c.plain[:0]
	c.nulls = 0
	return err
}

func (b *groupBuilder) appendLevels(levels []byte, highest byte) (err error) {
	if highest == 0 {
		return nil
	}

	encoding := rle.Encoding{BitWidth: bits.Len8(highest)}
	b.encoded, err = encoding.EncodeLevels(b.encoded[:0], levels)
	b.page = append(binary.LittleEndian.AppendUint32(b.page, uint32(len(b.encoded))), b.encoded...)
	return err
}

// appendValues appends the values that are not null to the page, and includes them in the statistics.
func (c *chunk) appendValues(b *groupBuilder, count int) (_ parquetformat.Encoding, err error) {
	known := len(c.dictionary.plain)
	if c.usesDictionary {
		b.indexes, c.usesDictionary = c.dictionary.encode(b.indexes[:0], c.plain, c.width, count)
	}

	// A dictionary's new entries have the same bounds as the page. NaN must be counted each time.
	observed := c.plain
	if c.usesDictionary && c.column.kind != kindFloat && c.column.kind != kindDouble {
		observed = c.dictionary.plain[known:]
	}
	c.statistics.nans += c.statistics.observe(c.column, observed)

	switch {
	case c.usesDictionary:
		b.encoded, err = new(rle.DictionaryEncoding).EncodeInt32(b.encoded[:0], b.indexes)
		b.page = append(b.page, b.encoded...)
		c.dictionaryPages++
		return dictionaryEncoding, err
	case c.column.kind == kindBoolean:
		for group := range slices.Chunk(c.plain, 8) {
			var packed byte
			for i, bit := range group {
				packed |= bit << i
			}
			b.page = append(b.page, packed)
		}
	default:
		b.page = append(b.page, c.plain...)
	}
	return parquetformat.Plain, nil
}

// appendPage compresses a page, and appends it with its header.
func (c *chunk) appendPage(dst []byte, b *groupBuilder, page []byte, header parquetformat.PageHeader) ([]byte, error) {
	var err error
	if b.compressed, err = b.codec.Encode(b.compressed[:0], page); err != nil {
		return dst, err
	}

	header.UncompressedPageSize = int32(len(page))
	header.CompressedPageSize = int32(len(b.compressed))
	header.CRC = int32(crc32.ChecksumIEEE(b.compressed))
	encoded, err := marshal(&header)

	c.rawBytes += int64(len(encoded) + len(page))
	return append(append(dst, encoded...), b.compressed...), err
}

// writeTo ends the chunk and writes it. It returns the chunk's metadata without the path.
// Afterwards the locations are within the file.
func (c *chunk) writeTo(out *output, b *groupBuilder) (m parquetformat.ColumnMetaData, err error) {
	if err := c.endPage(b); err != nil {
		return m, err
	}

	start := out.size
	m = parquetformat.ColumnMetaData{
		Type:       c.column.physicalType(),
		Encoding:   []parquetformat.Encoding{parquetformat.RLE},
		Codec:      parquetformat.Zstd,
		NumValues:  c.statistics.values,
		Statistics: parquetformat.Statistics{NullCount: c.statistics.nulls},
	}

	if c.dictionaryPages > 0 {
		if err := c.writeDictionary(out, b); err != nil {
			return m, err
		}
		m.DictionaryPageOffset = start
		m.Encoding = append(m.Encoding, dictionaryEncoding)
		m.EncodingStats = []parquetformat.PageEncodingStats{
			{PageType: parquetformat.DictionaryPage, Encoding: dictionaryEncoding, Count: 1},
			{PageType: parquetformat.DataPage, Encoding: dictionaryEncoding, Count: c.dictionaryPages},
		}
	}

	// Readers skip a row group by its dictionary, unless they learn here that other pages have other values.
	if plainPages := int32(len(c.locations)) - c.dictionaryPages; plainPages > 0 {
		m.Encoding = append(m.Encoding, parquetformat.Plain)
		m.EncodingStats = append(m.EncodingStats, parquetformat.PageEncodingStats{
			PageType: parquetformat.DataPage,
			Encoding: parquetformat.Plain,
			Count:    plainPages,
		})
	}

	// Bounds leave out NaN, so readers that trust them would skip its rows.
	if lower, upper, ok := c.statistics.bounds(c.column, footerBound); ok && c.statistics.nans == 0 {
		m.Statistics.MinValue, m.Statistics.MaxValue = lower, upper
		m.Statistics.IsMinValueExact = thrift.New(bytes.Equal(lower, c.statistics.lowest))
		m.Statistics.IsMaxValueExact = thrift.New(bytes.Equal(upper, c.statistics.highest))
	}

	m.DataPageOffset = out.size
	for i := range c.locations {
		c.locations[i].Offset += out.size
	}
	err = out.write(c.pages)

	c.statistics.bytes = out.size - start
	m.TotalCompressedSize = c.statistics.bytes
	m.TotalUncompressedSize = c.rawBytes
	return m, err
}

func (c *chunk) writeDictionary(out *output, b *groupBuilder) (err error) {
	b.page, err = c.appendPage(b.page[:0], b, c.dictionary.plain, parquetformat.PageHeader{
		Type: parquetformat.DictionaryPage,
		DictionaryPageHeader: thrift.New(parquetformat.DictionaryPageHeader{
			NumValues: int32(c.dictionary.len()),
			Encoding:  dictionaryEncoding,
		}),
	})
	if err != nil {
		return err
	}
	return out.write(b.page)
}
