package convert

import (
	"fmt"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
)

// AvroEncoder writes the values of one schema as AvroConverter does, without a registry. It is not safe for concurrent use.
type AvroEncoder struct {
	// Schema is the text of the Avro schema.
	Schema string
	codec  *avroCodec
}

// AvroOptions are AvroConverter's connect.meta.data and scrub.invalid.names.
type AvroOptions struct{ Metadata, ScrubNames bool }

// NewAvroEncoder returns an encoder, or an error if Avro cannot express the schema.
func NewAvroEncoder(s *connect.Schema, options AvroOptions) (*AvroEncoder, error) {
	f := avroFormat{metadata: options.Metadata, scrub: scrubber(options.ScrubNames)}
	text, err := f.derive(s)
	if err != nil {
		return nil, err
	}
	parsed, err := formats.Parse(schema.Avro, text, nil)
	if err != nil {
		return nil, fmt.Errorf("the record's schema is not valid in Avro: %w", err)
	}
	compiled, err := f.compile(parsed)
	if err != nil {
		return nil, err
	}
	return &AvroEncoder{Schema: text, codec: compiled.(*avroCodec)}, nil
}

// Append appends a value in Avro's binary encoding.
func (e *AvroEncoder) Append(dst []byte, v any) ([]byte, error) {
	return e.codec.appendValue(dst, e.codec.root, v)
}
