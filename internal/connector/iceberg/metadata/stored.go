package metadata

import (
	"bytes"
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"errors"
	"sync"

	ice "github.com/apache/iceberg-go"
)

// storedSchema is a schema that is written back as it was read. An old table has many, so each is parsed on first use.
type storedSchema struct {
	id    int
	text  []byte
	parse func() (*ice.Schema, error)
}

// storeSchema returns a copy of a schema with another id.
func storeSchema(schema *ice.Schema, id int) (*storedSchema, error) {
	text, err := ice.NewSchemaWithIdentifiers(id, schema.IdentifierFieldIDs, schema.Fields()...).MarshalJSON()
	if err != nil {
		return nil, err
	}

	stored := new(storedSchema)
	return stored, stored.UnmarshalJSON(text)
}

func (s *storedSchema) MarshalJSON() ([]byte, error) { return s.text, nil }

func (s *storedSchema) UnmarshalJSON(text []byte) error {
	var head struct {
		ID *int `json:"schema-id"`
	}
	if err := json.Unmarshal(text, &head); err != nil {
		return err
	}
	if head.ID == nil {
		return errors.New("a schema lacks its schema-id")
	}

	s.id = *head.ID
	s.text = bytes.Clone(text)
	s.parse = sync.OnceValues(func() (*ice.Schema, error) {
		schema := new(ice.Schema)
		if err := jsonv1.Unmarshal(s.text, schema); err != nil {
			return nil, err
		}

		schema.ID = s.id // iceberg-go also takes the key in upper case
		return schema, nil
	})
	return nil
}

// storedSpec is a partition spec that is written back as it was read.
type storedSpec struct {
	text []byte
	spec ice.PartitionSpec
}

func storeSpec(spec ice.PartitionSpec) (*storedSpec, error) {
	text, err := spec.MarshalJSON()
	if err != nil {
		return nil, err
	}

	stored := new(storedSpec)
	return stored, stored.UnmarshalJSON(text)
}

func (s *storedSpec) MarshalJSON() ([]byte, error) { return s.text, nil }

func (s *storedSpec) UnmarshalJSON(text []byte) error {
	s.text = bytes.Clone(text)
	return s.spec.UnmarshalJSON(text)
}
