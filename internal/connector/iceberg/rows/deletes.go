package rows

import (
	"errors"
	"fmt"
	"io"
	"math"
	"sync"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/storage/format"
)

const (
	// deleteGroupBytes is how much a DeleteWriter buffers.
	deleteGroupBytes = 16 << 20
	// maxPathBytes is more than object stores and file systems allow.
	maxPathBytes = 8 << 10
)

// deleteLayout returns the layout of position deletes, with the field ids that Iceberg reserves for them.
var deleteLayout = sync.OnceValue(func() *layout {
	l, err := newLayout(ice.NewSchema(0,
		ice.NestedField{ID: math.MaxInt32 - 101, Name: "file_path", Type: ice.StringType{}, Required: true},
		ice.NestedField{ID: math.MaxInt32 - 102, Name: "pos", Type: ice.Int64Type{}, Required: true},
	), nil)
	if err != nil {
		panic(fmt.Sprintf("rows: the schema of position deletes: %v", err))
	}

	l.content = ice.EntryContentPosDeletes
	return l
})

// DeleteWriter writes a file of position deletes.
type DeleteWriter struct {
	writer   Writer
	path     string
	position int64
	row      []byte
}

// NewDeleteWriter returns a writer that creates a temporary file in dir if it needs one.
func NewDeleteWriter(dir string) *DeleteWriter {
	return &DeleteWriter{writer: Writer{layout: deleteLayout(), out: output{dir: dir}}}
}

// Add deletes a row of a data file. Calls must be sorted by path, and then by position.
func (w *DeleteWriter) Add(path string, position int64) error {
	if path < w.path || path == w.path && position < w.position {
		return errors.New("position deletes are not sorted by path and position")
	}
	w.path, w.position = path, position

	w.row = format.AppendCell(w.row[:0], 0, 0, 0, path)
	w.row = format.AppendNumber(w.row, 1, 0, 0, uint64(position), 8)
	w.writer.Add(w.row)

	if w.writer.Buffered() >= deleteGroupBytes {
		return w.writer.Spill()
	}
	return nil
}

// Rows returns the number of deletes.
func (w *DeleteWriter) Rows() int64 { return w.writer.Rows() }

// Finish returns the complete file, which the caller closes.
func (w *DeleteWriter) Finish() (*File, error) { return w.writer.Finish() }

// Discard frees the writer's memory and its temporary file.
func (w *DeleteWriter) Discard() { w.writer.Discard() }

// ReadDeletes visits the deletes in a Parquet file of position deletes.
func ReadDeletes(file io.ReaderAt, size int64, visit func(path string, position int64) error) error {
	l := deleteLayout()
	r, err := openReader(file, size, l.root.children)
	if err != nil {
		return err
	}

	var path string
	return r.readAll(func(_ int64, data []byte) error {
		var name, position format.Cell
		position.Cut(name.Cut(data))

		if path != string(name.Value) {
			path = string(name.Value)
		}
		return visit(path, numberOf(position.Value))
	})
}
