package format

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// eventPart is the key or the value of a change event, or something inside them. JSON is converted only on demand,
// because a query needs little of an event. The zero value is null.
type eventPart struct {
	schema *connect.Schema // nil for JSON without one
	tree   *jsontree.Value // nil unless it is JSON
	value  any
}

// eventOpener tells the encodings of change events apart by their first bytes.
type eventOpener struct {
	registry   Registry // may be nil
	envelopes  convert.Envelopes
	registered map[schema.Header]*convert.Payloads
}

func (o *eventOpener) open(ctx context.Context, header, data []byte) (p eventPart, err error) {
	h, payload, err := schema.Split(header, data)
	if err != nil {
		if p.schema, p.tree, err = o.envelopes.Open(data); err != nil {
			return p, malformedError{errors.New("it is not JSON, and names no registered schema")}
		}
		return p, nil
	}

	payloads, err := o.payloadsOf(ctx, h)
	if err == nil {
		p.schema, p.value, err = payloads.Read(payload)
	}
	return p, err
}

func (o *eventOpener) payloadsOf(ctx context.Context, h schema.Header) (*convert.Payloads, error) {
	if known := o.registered[h]; known != nil {
		return known, nil
	}
	if o.registry == nil {
		return nil, ErrNoRegistry
	}

	parsed, err := o.registry.Schema(ctx, h)
	if err == nil && parsed.Type() != schema.Avro {
		err = fmt.Errorf("it is for the format %s; write the events as Avro or JSON", Of(parsed.Type()))
	}

	var payloads *convert.Payloads
	if err == nil {
		payloads, err = convert.NewPayloads(parsed)
	}
	if err != nil {
		return nil, fmt.Errorf("schema %s: %w", h, err)
	}

	if o.registered == nil || len(o.registered) >= maxCachedSchemas {
		o.registered = map[schema.Header]*convert.Payloads{}
	}
	o.registered[h] = payloads
	return payloads, nil
}

func (p eventPart) isNull() bool {
	return p.value == nil && (p.tree == nil || p.tree.Kind == jsontree.Null)
}

// size returns the number of fields, which is 0 for anything but a struct.
func (p eventPart) size() int {
	if fields, ok := p.value.(*connect.Struct); ok {
		return len(fields.Values)
	}
	if p.tree.Is(jsontree.Object) {
		return len(p.tree.Items)
	}
	return 0
}

func (p eventPart) nameAt(i int) string {
	if p.tree != nil {
		return p.tree.Items[i].Key
	}
	return p.schema.Fields[i].Name
}

func (p eventPart) at(i int) eventPart {
	if p.tree == nil {
		return eventPart{schema: p.schema.Fields[i].Schema, value: p.value.(*connect.Struct).Values[i]}
	}

	field := eventPart{tree: &p.tree.Items[i]}
	if p.schema == nil {
		return field
	}

	if i >= len(p.schema.Fields) || p.schema.Fields[i].Name != field.tree.Key {
		i = p.schema.FieldIndex(field.tree.Key)
	}
	if i >= 0 {
		field.schema = p.schema.Fields[i].Schema
	}
	return field
}

// find returns the index of the field with a name, preferably in the same case, or -1.
func (p eventPart) find(name string) int {
	found := -1
	for i := range p.size() {
		switch other := p.nameAt(i); {
		case other == name:
			return i
		case found < 0 && strings.EqualFold(other, name):
			found = i
		}
	}
	return found
}

// field returns null for a field that is missing.
func (p eventPart) field(name string) eventPart {
	for i := range p.size() {
		if p.nameAt(i) == name {
			return p.at(i)
		}
	}
	return eventPart{}
}

// text returns "" for anything but a string.
func (p eventPart) text() string {
	if p.tree.Is(jsontree.String) {
		return p.tree.Text
	}

	text, _ := p.value.(string)
	return text
}

// number returns 0 for anything but an integer.
func (p eventPart) number() (n int64) {
	if p.tree.Is(jsontree.Number) {
		n, _ = p.tree.Int()
	} else {
		n, _ = values.Int(p.value)
	}
	return n
}

// read returns the part as a value of Connect.
func (p eventPart) read() (any, error) {
	switch {
	case p.tree == nil || p.isNull():
		return p.value, nil
	case p.schema == nil && p.tree.Kind == jsontree.Number && strings.Contains(p.tree.Text, "."):
		d, err := types.ParseDecimal(p.tree.Text) // a float64 would lose digits
		return connect.Decimal(d), err
	}

	return convert.ReadJSON(p.schema, p.tree)
}
