// Package avro has a serde for Avro with a schema registry, in Confluent's wire format.
//
// A struct's fields match the schema's by name, or by the tag `avro:"name"`. These types correspond:
//
//	boolean, string, bytes    bool, string, []byte
//	int, long                 int32, int64, or any integer that holds the value
//	float, double             float32, float64
//	enum, fixed               string, [N]byte
//	array, map, record        []T, map[string]T, a struct or map[string]any
//	["null", T]               *T
//	other unions              any
//	timestamps, date          time.Time
//	times of day              time.Duration
//	decimal                   *big.Rat
//
// For a derived schema, a tag can also give a default, a former name or a logical type: `avro:"note,default=none"`,
// `avro:"note,alias=comment"`, `avro:"at,timestamp-micros"`, `avro:"price,decimal(9,2)"`. `avro:"-"` omits a field.
package avro

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"github.com/twmb/avro"

	"github.com/klamm/klamm/internal/data/schema"
	format "github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/serde/internal/binding"
)

// Options configure a serde. The zero value derives the schema from the struct, and registers it.
type Options struct {
	// Schema is the text of the schema. If it is empty, the schema of a struct is derived from its fields. Other types, such as
	// map[string]any, are then decoded as they were written, and need Registration.UseLatest or Registration.ID for encoding.
	Schema string
	// References define the named types that Schema uses.
	References []serde.Reference
	// Namespace is the namespace of a derived schema. The names of its records are the names of the Go types.
	Namespace string
	// Registration says how the serde finds the schema id that it writes.
	Registration serde.Registration
}

// New returns a serde for T. It checks the schema, and does not ask the registry yet.
//
// Decode resolves the writer's schema to the serde's own by Avro's rules: it skips unknown fields, fills in defaults and
// follows aliases. With UseLatest or ID, Append resolves the serde's schema to that one in the same way.
func New[T any](registry *serde.Registry, o Options) (serde.Serde[T], error) {
	s := &codec[T]{isPointer: reflect.TypeFor[T]().Kind() == reflect.Pointer}
	s.values.New = func() any { return new(T) }
	f := binding.Format[*format.Schema, plan]{
		Type: schema.Avro, Parse: format.Parse, References: o.References, ForWriting: s.forWriting, ForReading: s.forReading,
	}
	var err error
	if f.Text, err = schemaText[T](o); err != nil {
		return nil, err
	}
	if f.Text != "" {
		if s.own, s.compiled, err = parse(f.Text, o.References); err != nil {
			return nil, fmt.Errorf("invalid Avro schema: %w", err)
		}
		f.Name = s.own.Name()
	}
	if s.binding, err = binding.New(registry, o.Registration, f); err != nil {
		return nil, err
	}
	return s, nil
}

func schemaText[T any](o Options) (string, error) {
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch {
	case o.Schema != "" && o.Namespace != "":
		return "", errors.New("Options.Namespace is only for a derived schema; put the namespace into Options.Schema")
	case o.Schema == "" && len(o.References) > 0:
		return "", errors.New("Options.References needs Options.Schema")
	case o.Schema != "" || t.Kind() != reflect.Struct:
		return o.Schema, nil
	}
	derived, err := avro.SchemaFor[T](avro.WithNamespace(o.Namespace))
	if err != nil {
		return "", fmt.Errorf("cannot derive an Avro schema from %s; set Options.Schema: %w", t, err)
	}
	return derived.String(), nil
}

func parse(text string, references []serde.Reference) (*format.Schema, *avro.Schema, error) {
	imports, err := binding.Imports(references)
	if err != nil {
		return nil, nil, err
	}
	parsed, err := format.Parse(text, imports)
	if err != nil {
		return nil, nil, err
	}
	compiled, err := parsed.Compiled()
	return parsed, compiled, err
}

type codec[T any] struct {
	binding   *binding.Binding[*format.Schema, plan]
	own       *format.Schema // nil if the serde has no schema
	compiled  *avro.Schema   // of own
	isPointer bool
	values    sync.Pool // of *T: the library is fastest with a pointer, and one to an argument would allocate
}

// plan says how to write or read the data of one schema from the registry.
type plan struct {
	registered *format.Schema
	// library encodes or decodes a T.
	library *avro.Schema
	// convert, if it is not nil, resolves what library has encoded to the registered schema.
	convert *avro.Schema
	// validate is set if a payload could exceed the limits, so that it has to be checked before the library sees it.
	validate bool
}

func (s *codec[T]) forWriting(registered *format.Schema) (p plan, err error) {
	p = plan{registered: registered, validate: !registered.Bounded()}
	if p.library, err = registered.Compiled(); err != nil || s.own == nil || s.own.Equal(registered) {
		return p, err
	}
	if p.convert, err = avro.Resolve(s.compiled, p.library); err != nil {
		return p, fmt.Errorf("it cannot hold data of the serde's schema: %w", err)
	}
	p.library = s.compiled
	return p, nil
}

func (s *codec[T]) forReading(registered *format.Schema) (p plan, err error) {
	p = plan{registered: registered, validate: !registered.Bounded()}
	if p.library, err = registered.Compiled(); err != nil || s.own == nil {
		return p, err
	}
	if p.library, err = avro.Resolve(p.library, s.compiled); err != nil {
		return p, fmt.Errorf("the serde's schema cannot read it: %w", err)
	}
	return p, nil
}

// Append implements serde.Serde.
func (s *codec[T]) Append(ctx context.Context, dst []byte, f serde.Field, v T) ([]byte, error) {
	w, err := s.binding.Writer(ctx, f)
	if err != nil {
		return dst, err
	}
	p := &w.Codec
	out := w.AppendID(dst)
	start := len(out)
	if s.isPointer {
		out, err = p.library.AppendEncode(out, v)
	} else {
		pooled := s.values.Get().(*T)
		*pooled = v
		out, err = p.library.AppendEncode(out, pooled)
		s.values.Put(pooled)
	}
	if err == nil && p.convert != nil {
		out, err = convert(p.convert, out, start)
	}
	if err == nil && p.validate {
		err = p.registered.Validate(out[start:]) // what no reader would accept must not be written
	}
	if err != nil {
		return dst, w.EncodeError(f, err)
	}
	return out, nil
}

// convert replaces the payload at out[start:] by its encoding in the reader's schema of a resolution.
func convert(resolved *avro.Schema, out []byte, start int) ([]byte, error) {
	var value any
	if _, err := resolved.Decode(out[start:], &value, avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return resolved.AppendEncode(out[:start], value)
}

// Decode implements serde.Serde.
func (s *codec[T]) Decode(ctx context.Context, f serde.Field, data []byte) (v T, err error) {
	r, payload, err := s.binding.Reader(ctx, f, data)
	if err != nil {
		return v, err
	}
	p := &r.Codec
	if p.validate {
		if err := p.registered.Validate(payload); err != nil {
			return v, r.DecodeError(f, err)
		}
	}
	decoded := new(T)
	rest, err := p.library.Decode(payload, decoded)
	if err == nil && len(rest) > 0 {
		err = errors.New("bytes follow the value")
	}
	if err != nil {
		// For a malformed payload, the validator's error names the field and the item.
		return v, r.DecodeError(f, cmp.Or(p.registered.Validate(payload), err))
	}
	return *decoded, nil
}
