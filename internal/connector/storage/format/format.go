// Package format writes records as files: lines of JSON or bytes, Avro and Parquet.
//
// Each record is first encoded as a row, which finds bad values and keeps an open file compact. Compressors and column buffers
// exist only while the rows are turned into a file, so thousands of files can be open at once.
package format

import (
	"encoding/binary"
	"io"
	"iter"

	"github.com/klamm/klamm/connect"
)

// Format is a file format with its options.
type Format interface {
	// Extension returns the end of a file's name, with its dot.
	Extension() string
	// Encoder returns an encoder for the values of a schema, which may be nil. An error means that the format cannot hold them.
	Encoder(s *connect.Schema) (Encoder, error)
}

// Encoder writes the values of one schema.
type Encoder interface {
	// AppendRow appends the row for a value that is not nil. An error means that the format cannot hold the value.
	AppendRow(dst []byte, value any) ([]byte, error)
	// WriteFile writes a whole file. Several calls may run at once.
	WriteFile(w io.Writer, rows Rows) error
}

// Rows holds the rows of a file, each after its length.
type Rows []byte

// Add returns the rows with one more.
func (r Rows) Add(row []byte) Rows {
	return append(binary.AppendUvarint(r, uint64(len(row))), row...)
}

func (r Rows) all() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := r; len(rest) > 0; {
			size, n := binary.Uvarint(rest)
			end := n + int(size)
			if !yield(rest[n:end]) {
				return
			}
			rest = rest[end:]
		}
	}
}
