// Package connectavro writes the values of records as Avro, for connectors whose target takes Avro. It maps schemas as the
// worker's AvroConverter does, and needs no registry.
package connectavro

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
)

// Options say how a schema is mapped.
type Options struct {
	// Metadata keeps the names, versions and parameters of Connect's schemas, in attributes such as connect.name.
	Metadata bool
	// ScrubNames replaces the characters that Avro does not allow in names. Otherwise they are an error.
	ScrubNames bool
}

// Encoder writes the values of one schema. It is not safe for concurrent use.
type Encoder struct{ encoder *convert.AvroEncoder }

// NewEncoder returns an encoder, or an error if Avro cannot express the schema. It takes far longer than Append, so reuse it.
func NewEncoder(s *connect.Schema, options Options) (*Encoder, error) {
	encoder, err := convert.NewAvroEncoder(s, convert.AvroOptions(options))
	if err != nil {
		return nil, err
	}
	return &Encoder{encoder}, nil
}

// Schema returns the text of the Avro schema.
func (e *Encoder) Schema() string { return e.encoder.Schema }

// Append appends a value in Avro's binary encoding. An error means that the value does not fit the schema.
func (e *Encoder) Append(dst []byte, v any) ([]byte, error) { return e.encoder.Append(dst, v) }
