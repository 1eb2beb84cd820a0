package format

import (
	"errors"
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/twmb/avro"
	"github.com/twmb/avro/ocf"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectavro"
)

var errNoSchema = errors.New("the value has no schema, which Avro and Parquet need; use a converter with schemas, " +
	"give JsonConverter one in schema.content, or write JsonFormat")

// Avro writes object container files.
type Avro struct {
	connectavro.Options
	// Codec is null, deflate, snappy or zstandard.
	Codec string
}

// Extension implements Format.
func (Avro) Extension() string { return ".avro" }

// Encoder implements Format.
func (a Avro) Encoder(s *connect.Schema) (Encoder, error) {
	if s == nil {
		return nil, errNoSchema
	}
	values, err := connectavro.NewEncoder(s, a.Options)
	if err != nil {
		return nil, err
	}
	parsed, err := avro.Parse(values.Schema())
	if err != nil {
		return nil, err
	}
	return &avroEncoder{values: values, parsed: parsed, codec: a.Codec}, nil
}

type avroEncoder struct {
	values *connectavro.Encoder
	parsed *avro.Schema
	codec  string
}

func (e *avroEncoder) AppendRow(dst []byte, value any) ([]byte, error) {
	return e.values.Append(dst, value)
}

func (e *avroEncoder) WriteFile(w io.Writer, rows Rows) error {
	options := []ocf.WriterOpt{ocf.WithSchema(e.values.Schema())}
	switch e.codec {
	case "deflate":
		options = append(options, ocf.WithCodec(ocf.DeflateCodec(flate.DefaultCompression)))
	case "snappy":
		options = append(options, ocf.WithCodec(ocf.SnappyCodec()))
	case "zstandard":
		codec, err := ocf.ZstdCodec(nil, nil)
		if err != nil {
			return err
		}
		options = append(options, ocf.WithCodec(codec))
	}
	container, err := ocf.NewWriter(w, e.parsed, options...)
	if err != nil {
		return err
	}
	return errors.Join(writeRows(container, rows), container.Close())
}
