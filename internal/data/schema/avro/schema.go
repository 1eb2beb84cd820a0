// Package avro parses, prints and compares Avro schemas, and converts their payloads to and from JSON.
//
// github.com/twmb/avro maps payloads to Go values; see [Schema.Compiled]. This package has its own model of a schema,
// because a registry must print a schema exactly as Java does, and must bound the work that a payload causes.
package avro

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"

	"github.com/twmb/avro"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Schema is a parsed Avro schema. It implements [schema.Schema].
type Schema struct {
	root     *node
	named    []*node // the records, enums and fixed types that the schema and its imports define
	compiled func() (*avro.Schema, error)
}

// Parse parses a schema that may use the named types of its imports. It accepts a default that does not match its field,
// because registries hold such schemas; see [Schema.CheckDefaults].
func Parse(text string, imports []schema.Import) (*Schema, error) {
	if err := schema.CheckSize(text, imports); err != nil {
		return nil, err
	}
	p := parser{names: map[string]*node{}}
	for _, i := range imports {
		if _, err := p.parseDocument(i.Text); err != nil {
			return nil, fmt.Errorf("reference %s: %w", i.Name, err)
		}
	}
	for _, n := range p.named {
		n.imported = true
	}
	root, err := p.parseDocument(text)
	if err != nil {
		return nil, err
	}
	s := &Schema{root: root, named: p.named}
	// The canonical text can be a few times longer, and must be accepted too.
	if len(text) > schema.MaxSchemaSize/8 {
		if err := schema.CheckSize(s.Canonical(), nil); err != nil {
			return nil, fmt.Errorf("in canonical form: %w", err)
		}
	}
	s.compiled = sync.OnceValues(s.compile)
	return s, nil
}

// Type returns [schema.Avro].
func (s *Schema) Type() schema.Type { return schema.Avro }

// Name returns the full name of a record, enum or fixed type, and "" for other types.
func (s *Schema) Name() string { return s.root.name }

// Canonical returns the schema as Java's Avro library prints it, with imported types by name.
func (s *Schema) Canonical() string { return (&printer{}).print(s.root) }

// Normalized returns the canonical text with sorted properties and aliases.
func (s *Schema) Normalized() string { return (&printer{sorted: true}).print(s.root) }

// Resolution returns a hash of the normalized text with all imported types written out. So it is equal for a schema with
// references and the same schema without them.
func (s *Schema) Resolution() [sha256.Size]byte {
	return sha256.Sum256([]byte((&printer{sorted: true, standalone: true}).print(s.root)))
}

// Compiled returns the schema for encoding and decoding Go values. The first call compiles it.
func (s *Schema) Compiled() (*avro.Schema, error) { return s.compiled() }

func (s *Schema) compile() (*avro.Schema, error) {
	omit := map[*field]bool{}
	s.invalidDefaults(func(_ *node, f *field, _ error) { omit[f] = true })
	p := printer{standalone: true, omitDefaults: omit}
	return avro.Parse(p.print(s.root), avro.WithLaxNames(nil))
}

// CheckDefaults returns an error if a default in the schema does not match the type of its field.
func (s *Schema) CheckDefaults() error {
	var first error
	s.invalidDefaults(func(record *node, f *field, err error) {
		if first == nil && !record.imported {
			first = fmt.Errorf("the default of %s.%s is invalid: %w", walk.Clip(record.name), walk.Clip(f.name), err)
		}
	})
	return first
}

func (s *Schema) invalidDefaults(report func(*node, *field, error)) {
	e := encoder{budget: walk.NewBudget(schema.MaxSchemaSize / schema.StepsPerByte), inDefault: true}
	for _, n := range s.named {
		for _, f := range n.fields {
			if f.def == nil {
				continue
			}
			e.out = e.out[:0]
			if err := e.value(f.typ, f.def, 0); err != nil {
				report(n, f, err)
			}
		}
	}
}

// Validate checks that payload is exactly one value in Avro's binary encoding. It allocates nothing if so.
func (s *Schema) Validate(payload []byte) error {
	_, err := s.ValidateSteps(payload)
	return err
}

// ValidateSteps is Validate, and also returns how many steps it took.
func (s *Schema) ValidateSteps(payload []byte) (int, error) {
	d := decoder{in: payload, budget: walk.NewBudget(len(payload))}
	err := d.decode(s.root)
	return d.budget.Spent(), err
}

// AppendJSON appends the payload as JSON, with plain unions, decimals as numbers, and dates and times as text.
func (s *Schema) AppendJSON(dst, payload []byte) ([]byte, error) {
	d := decoder{in: payload, budget: walk.NewBudget(len(payload)), print: true, out: dst, maxOut: len(dst) + schema.MaxJSONSize}
	if err := d.decode(s.root); err != nil {
		return dst, err
	}
	return d.out, nil
}

// AppendPayload appends the binary encoding of a value in the form of AppendJSON or in Avro's JSON encoding.
func (s *Schema) AppendPayload(dst, json []byte, message string) ([]byte, error) {
	if message != "" {
		return dst, errors.New("only Protobuf schemas have messages; omit the message name")
	}
	return s.encode(encoder{out: dst}, json)
}

// AppendStandardPayload is AppendPayload for an API that prescribes Avro's JSON encoding. A string that fits the precision
// of a decimal is its bytes, even if it looks like a person's text. Only an amount such as "9.99" is refused.
func (s *Schema) AppendStandardPayload(dst, json []byte) ([]byte, error) {
	return s.encode(encoder{out: dst, standard: true, prescribed: true}, json)
}

func (s *Schema) encode(e encoder, json []byte) ([]byte, error) {
	dst := e.out
	if err := jsonscan.CheckSurrogates(json); err != nil {
		return dst, err
	}

	v, err := jsontree.ParsePayload(json)
	if err != nil {
		return dst, err
	}

	e.start = len(dst)
	e.budget = walk.NewBudget(len(json))
	if err := e.value(s.root, v, 0); err != nil {
		return dst, err
	}
	return e.out, nil
}
