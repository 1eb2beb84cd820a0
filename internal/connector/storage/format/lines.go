package format

import (
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/connect/connectvalue"
)

// Lines writes each value followed by a separator.
type Lines struct {
	// JSON encodes the values. If it is nil, they must be strings or bytes, and are written as they are.
	JSON *connectjson.Encoder
	// Separator follows each value.
	Separator string
	// Suffix is the extension before compression, with its dot.
	Suffix string
	// Gzip compresses the file at GzipLevel.
	Gzip      bool
	GzipLevel int
}

// Extension implements Format.
func (l Lines) Extension() string {
	if l.Gzip {
		return l.Suffix + ".gz"
	}
	return l.Suffix
}

// Encoder implements Format.
func (l Lines) Encoder(s *connect.Schema) (Encoder, error) { return &lineEncoder{l, s}, nil }

type lineEncoder struct {
	Lines
	schema *connect.Schema
}

func (e *lineEncoder) AppendRow(dst []byte, value any) (_ []byte, err error) {
	text, isText := value.(string)
	data, isBytes := value.([]byte)
	switch {
	case e.JSON != nil:
		dst, err = e.JSON.Append(dst, e.schema, value)
	case isText || isBytes:
		dst = append(append(dst, text...), data...)
	default:
		err = fmt.Errorf("the format needs bytes or a string, and the value is a %s; set value.converter=ByteArrayConverter",
			connectvalue.Describe(value))
	}
	return append(dst, e.Separator...), err
}

func (e *lineEncoder) WriteFile(w io.Writer, rows Rows) error {
	if !e.Gzip {
		return writeRows(w, rows)
	}
	compressor, err := gzip.NewWriterLevel(w, e.GzipLevel)
	if err != nil {
		return err
	}
	if err := writeRows(compressor, rows); err != nil {
		return err
	}
	return compressor.Close()
}

// writeRows calls Write once for each row.
func writeRows(w io.Writer, rows Rows) error {
	for row := range rows.all() {
		if _, err := w.Write(row); err != nil {
			return err
		}
	}
	return nil
}
