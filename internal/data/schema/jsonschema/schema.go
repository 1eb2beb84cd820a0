// Package jsonschema parses and compares JSON Schemas of drafts 4, 6, 7, 2019-09 and 2020-12, and validates their payloads.
//
// A $ref resolves only to the schema itself, its imports and the drafts' metaschemas. Nothing is fetched or read from a file.
//
// The validator is our own, because a broker must bound the work that a payload causes, which the usual libraries cannot.
// The most complete one also compiles all metaschemas whenever a program starts.
package jsonschema

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Schema is a parsed JSON Schema. It implements [schema.Schema].
type Schema struct {
	root       *node
	resolution [sha256.Size]byte
	annotates  bool // some subschema has unevaluatedProperties or unevaluatedItems
}

// Parse parses a schema. Without a known $schema, it follows draft 7.
func Parse(text string, imports []schema.Import) (*Schema, error) {
	if err := schema.CheckSize(text, imports); err != nil {
		return nil, err
	}
	c := newCompiler()
	for _, i := range imports {
		if _, err := c.document(i.Name, i.Text); err != nil {
			return nil, fmt.Errorf("reference %s: %w", walk.Clip(i.Name), err)
		}
	}
	resolution := c.resolution()
	root, err := c.document("", text)
	if err != nil {
		return nil, err
	}
	if err := c.link(root); err != nil {
		return nil, err
	}
	return &Schema{root: root, resolution: resolution, annotates: c.annotates}, nil
}

// Type returns [schema.JSON].
func (s *Schema) Type() schema.Type { return schema.JSON }

// Name returns the title.
func (s *Schema) Name() string { return s.root.source.Get("title").Str() }

// Canonical returns the schema as compact JSON.
func (s *Schema) Canonical() string { return s.root.source.String() }

// Normalized returns the canonical text with the members of every object sorted.
func (s *Schema) Normalized() string {
	sorted := s.root.source.Sorted()
	return sorted.String()
}

// Resolution returns a hash of the import that each URL and name stands for.
func (s *Schema) Resolution() [sha256.Size]byte { return s.resolution }

// Validate checks that payload is JSON that satisfies the schema. It treats "format" as a comment.
func (s *Schema) Validate(payload []byte) error {
	_, _, err := s.validate(payload)
	return err
}

// ValidateSteps is Validate, and also returns how many steps it took.
func (s *Schema) ValidateSteps(payload []byte) (int, error) {
	_, steps, err := s.validate(payload)
	return steps, err
}

func (s *Schema) validate(payload []byte) (value *jsontree.Value, steps int, err error) {
	if value, err = jsontree.ParsePayload(payload); err != nil {
		return nil, 0, err
	}
	v := validator{budget: walk.NewBudget(len(payload)), annotates: s.annotates}
	err = v.check(s.root, value, nil)
	if v.fatal != nil {
		return nil, v.budget.Spent(), v.fatal
	}
	return value, v.budget.Spent(), err
}

// AppendJSON appends the payload as compact JSON. It does not validate it, so that people can read a record that is invalid.
func (s *Schema) AppendJSON(dst, payload []byte) ([]byte, error) {
	value, err := jsontree.ParsePayload(payload)
	if err != nil {
		return dst, err
	}
	return value.Append(dst), nil
}

// AppendPayload validates json and appends it in compact form.
func (s *Schema) AppendPayload(dst, json []byte, message string) ([]byte, error) {
	if message != "" {
		return dst, errors.New("only Protobuf schemas have messages; omit the message name")
	}
	if err := jsonscan.CheckSurrogates(json); err != nil {
		return dst, err
	}

	value, _, err := s.validate(json)
	if err != nil {
		return dst, err
	}
	return value.Append(dst), nil
}
