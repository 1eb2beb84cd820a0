package format

import (
	"cmp"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/types"
)

// envelopeReader lets the format JSON read what Connect's JsonConverter writes by default: an object with the members
// "schema" and "payload". The schema says what decimals and times mean.
type envelopeReader struct {
	envelopes convert.Envelopes
	// payload is the type of the column for it, or else the type of the row.
	payload   *types.Type
	hasColumn bool
	buffer    []byte
}

// newEnvelopeReader returns nil if an envelope is like any other JSON for the columns.
func newEnvelopeReader(o *Options, row *types.Type) *envelopeReader {
	if o.Unwrapped || o.Lossless || o.Strict || o.Format != JSON {
		return nil
	}

	if payload := fieldType(row, "payload"); payload != nil {
		return &envelopeReader{payload: payload, hasColumn: true}
	}
	if fieldType(row, "schema") != nil {
		return nil
	}
	return &envelopeReader{payload: row}
}

// fieldType returns the type of the field that a member fills, or nil.
func fieldType(t *types.Type, member string) *types.Type {
	i := t.FieldIndex(member)
	if i < 0 {
		i = t.FieldIndex(strings.ToUpper(member))
	}
	if i < 0 {
		return nil
	}

	return &t.Fields[i].Type
}

// applies reports whether data may be an envelope. The reader may be nil.
func (r *envelopeReader) applies(data []byte) bool {
	const start = `{"schema"`

	return r != nil && len(data) > len(start) && string(data[:len(start)]) == start
}

// plain returns JSON that means the same to the columns without a schema. It is valid until the next call.
func (r *envelopeReader) plain(data []byte) []byte {
	s, payload, err := r.envelopes.Open(data)
	if err != nil || s == nil {
		return data
	}

	switch hasChanged := respellValues(payload, s, r.payload); {
	case r.hasColumn && !hasChanged:
		return data
	case r.hasColumn:
		whole, err := jsontree.ParsePayload(data)
		if err != nil {
			return data
		}

		payload.Key = "payload"
		*whole.Get("payload") = *payload
		payload = whole
	}

	r.buffer = payload.Append(r.buffer[:0])
	return r.buffer
}

// respellValues writes the decimals and times in a tree as the format JSON does. It reports whether there were any.
func respellValues(tree *jsontree.Value, s *connect.Schema, t *types.Type) (hasChanged bool) {
	if tree == nil || tree.Kind == jsontree.Null || s == nil || t == nil {
		return false
	}

	if t.IsTemporal() && s.Name != "" || t.IsNumber() && (s.Name == connect.DecimalName || s.Name == variableDecimal) {
		v, err := convert.ReadJSON(s, tree)
		if err == nil {
			v, err = eventValues{}.convert(v, s, t)
		}

		// No number or time can be read from an object, so only a query that uses the column fails.
		*tree = jsontree.Value{Kind: jsontree.Object, Key: tree.Key}
		if err == nil {
			tree.Kind, tree.Text = jsontree.Number, string(types.TimesAsNumbers.Append(nil, v, t))
		}
		return true
	}

	for i := range tree.Items {
		item := &tree.Items[i]
		inner := s.Value
		if j := s.FieldIndex(item.Key); j >= 0 {
			inner = s.Fields[j].Schema
		}
		hasChanged = respellValues(item, inner, cmp.Or(t.Elem, fieldType(t, item.Key))) || hasChanged
	}
	return hasChanged
}
