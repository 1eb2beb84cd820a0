// Package jsonschema has a serde for JSON with a JSON Schema in a schema registry, in Confluent's wire format.
//
// Package encoding/json converts the values. It writes a nil slice or map as null, so give such a field the option omitempty
// unless the schema allows null. Schemas may follow drafts 4, 6, 7, 2019-09 and 2020-12; the default is draft 7.
package jsonschema

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/data/schema"
	format "github.com/klamm/klamm/internal/data/schema/jsonschema"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/internal/binding"
)

// Options configure a serde.
type Options struct {
	// Schema is the text of the schema. Without it, the serde needs Registration.UseLatest or Registration.ID for encoding.
	Schema string
	// References are the targets of the schema's $ref keywords. Nothing is fetched from a URL.
	References []serde.Reference
	// Registration says how the serde finds the schema id that it writes.
	Registration serde.Registration
	// NoValidateOnEncode writes values without checking them against the schema.
	NoValidateOnEncode bool
	// ValidateOnDecode checks each record against the schema that it was written with.
	ValidateOnDecode bool
}

// New returns a serde for T. It checks the schema, and does not ask the registry yet.
func New[T any](registry *serde.Registry, o Options) (serde.Serde[T], error) {
	f := binding.Format[*format.Schema, *format.Schema]{
		Type:       schema.JSON,
		Parse:      format.Parse,
		Text:       o.Schema,
		References: o.References,
		ForWriting: validator(!o.NoValidateOnEncode),
		ForReading: validator(o.ValidateOnDecode),
	}
	imports, err := binding.Imports(o.References)
	if err != nil {
		return nil, err
	}
	if o.Schema != "" {
		own, err := format.Parse(o.Schema, imports)
		if err != nil {
			return nil, fmt.Errorf("invalid JSON Schema: %w", err)
		}
		f.Name = own.Name()
	}
	b, err := binding.New(registry, o.Registration, f)
	if err != nil {
		return nil, err
	}
	return &codec[T]{b}, nil
}

// validator returns a function that keeps a schema for validation, or drops it.
func validator(enabled bool) func(*format.Schema) (*format.Schema, error) {
	return func(registered *format.Schema) (*format.Schema, error) {
		if !enabled {
			return nil, nil
		}
		return registered, nil
	}
}

type codec[T any] struct {
	binding *binding.Binding[*format.Schema, *format.Schema]
}

// Append implements serde.Serde.
func (s *codec[T]) Append(ctx context.Context, dst []byte, f serde.Field, v T) ([]byte, error) {
	w, err := s.binding.Writer(ctx, f)
	if err != nil {
		return dst, err
	}
	payload, err := json.Marshal(&v)
	if err == nil && w.Codec != nil {
		err = w.Codec.Validate(payload)
	}
	if err != nil {
		return dst, w.EncodeError(f, err)
	}
	return append(w.AppendID(dst), payload...), nil
}

// Decode implements serde.Serde.
func (s *codec[T]) Decode(ctx context.Context, f serde.Field, data []byte) (v T, err error) {
	r, payload, err := s.binding.Reader(ctx, f, data)
	if err != nil {
		return v, err
	}
	if r.Codec != nil {
		if err := r.Codec.Validate(payload); err != nil {
			return v, r.DecodeError(f, err)
		}
	}
	decoded := new(T)
	if err := json.Unmarshal(payload, decoded); err != nil {
		return v, r.DecodeError(f, err)
	}
	return *decoded, nil
}
