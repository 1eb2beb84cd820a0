// Package formats parses a schema of any format. It links all three.
package formats

import (
	"fmt"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/avro"
	"github.com/klamm/klamm/internal/data/schema/jsonschema"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
)

// Parse parses a schema. The empty type is Avro, as in the registry's API. imports is the transitive set of referenced
// schemas, dependencies first.
func Parse(t schema.Type, text string, imports []schema.Import) (schema.Schema, error) {
	switch t {
	case schema.Avro, "":
		return orNil(avro.Parse(text, imports))
	case schema.Protobuf:
		return orNil(protobuf.Parse(text, imports))
	case schema.JSON:
		return orNil(jsonschema.Parse(text, imports))
	}
	return nil, fmt.Errorf("unknown schema type %q; use AVRO, PROTOBUF or JSON", t)
}

// CheckDefaults refuses an Avro default that does not match its field, which Parse tolerates. Other formats always pass.
func CheckDefaults(s schema.Schema) error {
	if a, ok := s.(*avro.Schema); ok {
		return a.CheckDefaults()
	}
	return nil
}

// orNil keeps a nil pointer from becoming an interface that is not nil.
func orNil[S schema.Schema](s S, err error) (schema.Schema, error) {
	if err != nil {
		return nil, err
	}
	return s, nil
}
