package convert

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Envelopes opens the JSON in which JsonConverter writes a value with its schema, for a caller that needs only parts
// of the value. The zero value is ready for use. It is not safe for concurrent use.
type Envelopes struct{ converter jsonConverter }

// Open returns the schema and the payload of an envelope. For other JSON, it returns no schema and the whole value.
// Equal schemas usually have one address.
func (e *Envelopes) Open(data []byte) (*connect.Schema, *jsontree.Value, error) {
	c := &e.converter
	if text, ok := c.payloadAfterLastSchema(data); ok {
		if payload, err := jsontree.ReadPayload(text); err == nil {
			return c.lastSchema, &payload, nil
		}
	}

	tree, err := jsontree.ParsePayload(data)
	if err != nil {
		return nil, nil, err
	}

	if c.schemas == nil {
		c.schemas = mapping.Cache[string, *connect.Schema]{}
	}
	s, payload, err := c.open(tree)
	if err != nil {
		return nil, tree, nil
	}
	return s, payload, nil
}

// ReadJSON returns the value of a part of a payload. Null stays null, whatever default the schema has.
func ReadJSON(s *connect.Schema, tree *jsontree.Value) (any, error) { return jsonCodec{}.read(s, tree) }
