package rows

import (
	"math"

	ice "github.com/apache/iceberg-go"
)

// Manifests would grow with the width of a table and of its values without these limits, which are Iceberg's defaults.
const (
	maxMetricsColumns = 100
	manifestBound     = 16
)

// File is a complete Parquet file that has not been uploaded.
type File struct {
	*layout
	out        output
	rows       int64
	splits     []int64
	statistics []statistics
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, offset int64) (int, error) { return f.out.readAt(p, offset) }

// Size returns the file's size in bytes.
func (f *File) Size() int64 { return f.out.size }

// Rows returns the number of rows.
func (f *File) Rows() int64 { return f.rows }

// Close frees the file's bytes. Size, Rows and DataFile still work.
func (f *File) Close() error { return f.out.close() }

// DataFile describes the file for a manifest. The partition has the values by partition field id.
func (f *File) DataFile(location string, spec ice.PartitionSpec, partition map[int]any) (ice.DataFile, error) {
	b, err := ice.NewDataFileBuilder(spec, f.content, location, ice.ParquetFile, partition, nil, nil, f.rows, f.out.size)
	if err != nil {
		return nil, err
	}

	// Readers apply a delete file only to the data files within its bounds, so shortened paths would cost them time.
	boundLength := manifestBound
	if f.content == ice.EntryContentPosDeletes {
		boundLength = math.MaxInt
	}

	sizes, counts, nulls, nans := map[int]int64{}, map[int]int64{}, map[int]int64{}, map[int]int64{}
	lowers, uppers := map[int][]byte{}, map[int][]byte{}
	metadata := findMetadata(f.root)
	for i, c := range f.leaves {
		if i >= maxMetricsColumns && !metadata.has(c.top) {
			continue
		}

		id, s := c.field.ID, &f.statistics[i]
		sizes[id] = s.bytes
		if c.depth > 0 {
			continue
		}

		counts[id], nulls[id] = s.values, s.nulls
		if c.kind == kindFloat || c.kind == kindDouble {
			nans[id] = s.nans
		}
		if lower, upper, ok := s.bounds(c, boundLength); ok {
			lowers[id] = appendSingleValue([]byte{}, c, lower)
			uppers[id] = appendSingleValue([]byte{}, c, upper)
		}
	}

	b.ColumnSizes(sizes).ValueCounts(counts).NullValueCounts(nulls).NaNValueCounts(nans)
	return b.LowerBoundValues(lowers).UpperBoundValues(uppers).SplitOffsets(f.splits).Build(), nil
}
