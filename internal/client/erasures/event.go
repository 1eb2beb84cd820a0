package erasures

import (
	"context"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// eventCodec reads and writes Debezium's change events, as Avro, or as JSON with or without a schema. It is not safe for
// concurrent use.
type eventCodec struct {
	decoder   *decoder
	envelopes convert.Envelopes
	payloads  map[schema.Schema]*convert.Payloads
}

// document is a key or a value with fields. At most one of its first two fields is set.
type document struct {
	typed *connect.Struct
	plain *jsontree.Value // JSON without a schema
	// encode returns the bytes for a changed copy of typed.
	encode func(*connect.Struct) ([]byte, error)
}

func newEventCodec(d *decoder) *eventCodec {
	return &eventCodec{decoder: d, payloads: map[schema.Schema]*convert.Payloads{}}
}

// open returns the zero document for anything that has no fields. Its error is about the schema registry.
func (c *eventCodec) open(ctx context.Context, r *kgo.Record, part schema.Part) (document, error) {
	data, isRegistered := r.Value, subjects.LooksEncoded(r)
	if part == schema.Key {
		data, isRegistered = r.Key, subjects.KeyLooksEncoded(r)
	}
	if data == nil {
		return document{}, nil
	}
	if isRegistered {
		return c.openRegistered(ctx, r, part, data)
	}

	s, tree, err := c.envelopes.Open(data)
	if err != nil || !tree.Is(jsontree.Object) {
		return document{}, nil
	}
	if s == nil {
		return document{plain: tree}, nil
	}

	value, _ := convert.ReadJSON(s, tree) // a value that contradicts its schema is no event
	typed, _ := value.(*connect.Struct)
	return document{typed: typed, encode: func(changed *connect.Struct) ([]byte, error) {
		converter, err := convert.NewJSON(nil, nil)
		if err != nil {
			return nil, err
		}
		return converter.Encode(ctx, r.Topic, s, changed)
	}}, nil
}

func (c *eventCodec) openRegistered(ctx context.Context, r *kgo.Record, part schema.Part, data []byte) (document, error) {
	decoders, err := c.decoder.open()
	if err != nil {
		return document{}, err
	}
	registered, payload, err := decoders.both.Open(ctx, r, part)
	if err != nil {
		return document{}, err
	}

	payloads := c.payloads[registered]
	if payloads == nil {
		if payloads, err = convert.NewPayloads(registered); err != nil {
			return document{}, nil // no connector has written it
		}
		c.payloads[registered] = payloads
	}

	s, value, _ := payloads.Read(payload)
	typed, _ := value.(*connect.Struct)
	id := slices.Clip(data[:len(data)-len(payload)])
	encode := func(changed *connect.Struct) ([]byte, error) { return payloads.Append(id, s, changed) }
	return document{typed: typed, encode: encode}, nil
}

// names returns the names of the fields.
func (d document) names() (names []string) {
	switch {
	case d.typed != nil:
		for _, f := range d.typed.Schema.Fields {
			names = append(names, f.Name)
		}
	case d.plain != nil:
		for _, member := range d.plain.Items {
			names = append(names, member.Key)
		}
	}
	return names
}

// isEvent reports whether a value is a change event.
func (d document) isEvent() bool {
	names := d.names()
	return slices.Contains(names, "op") && slices.Contains(names, "source") && slices.Contains(names, "after")
}

// isCapturedKey reports whether a key has the schema that change data capture gives it. That stays when a transform replaces
// the event by its row.
func (d document) isCapturedKey() bool {
	return d.typed != nil && strings.HasSuffix(d.typed.Schema.Name, ".Key")
}

// deleteOf returns the event that deletes the row of another one, or nil if the record has no event.
//
// A tombstone alone would not do: ExtractNewRecordState drops it, and a sink may need the event's source to find the table.
// The old row has only the key's columns, as in a delete from a table with PostgreSQL's default replica identity.
func (c *eventCodec) deleteOf(ctx context.Context, r *kgo.Record) ([]byte, error) {
	event, err := c.open(ctx, r, schema.Value)
	if err != nil || !event.isEvent() {
		return nil, err
	}
	key, err := c.open(ctx, r, schema.Key)
	if err != nil {
		return nil, err
	}

	if event.plain != nil {
		return plainDelete(event.plain, key.names()).Append(nil), nil
	}
	return event.encode(typedDelete(event.typed, key.names()))
}

// keptInDelete says whether a delete has a field of the event before it. The statement in MySQL's source has the values.
func keptInDelete(field string) bool { return field == "source" || strings.HasPrefix(field, "ts_") }

const statementField = "query"

func typedDelete(event *connect.Struct, keyColumns []string) *connect.Struct {
	row, hasRow := event.Get("after").(*connect.Struct)
	if !hasRow {
		row, hasRow = event.Get("before").(*connect.Struct)
	}

	deletion := blankStruct(event, keptInDelete)
	deletion.Set("op", "d")
	if hasRow && event.Schema.FieldIndex("before") >= 0 {
		deletion.Set("before", blankStruct(row, func(column string) bool { return slices.Contains(keyColumns, column) }))
	}
	if source, ok := event.Get("source").(*connect.Struct); ok {
		deletion.Set("source", blankStruct(source, func(field string) bool { return field != statementField }))
	}
	return deletion
}

// blankStruct returns a copy that has only some of the values. keeps may be nil.
func blankStruct(s *connect.Struct, keeps func(field string) bool) *connect.Struct {
	blanked := &connect.Struct{Schema: s.Schema, Values: slices.Clone(s.Values)}
	for i, f := range s.Schema.Fields {
		switch {
		case keeps != nil && keeps(f.Name):
		case f.Schema.Optional:
			blanked.Values[i] = nil
		default:
			blanked.Values[i] = zeroLike(s.Values[i])
		}
	}
	return blanked
}

// zeroLike returns the zero of a value's type, for a field that cannot be null.
func zeroLike(value any) any {
	switch v := value.(type) {
	case *connect.Struct:
		return blankStruct(v, nil)
	case connect.Decimal:
		v.Unscaled = new(big.Int)
		return v
	case time.Time:
		return time.Unix(0, 0).UTC()
	case []byte:
		return []byte{}
	case []any:
		return []any{}
	case map[string]any:
		return map[string]any{}
	case connect.Map:
		return connect.Map{}
	case nil:
		return nil
	}
	return reflect.Zero(reflect.TypeOf(value)).Interface()
}

func plainDelete(event *jsontree.Value, keyColumns []string) *jsontree.Value {
	var row *jsontree.Value
	for i, member := range event.Items {
		if member.Kind == jsontree.Object && (member.Key == "after" || member.Key == "before" && row == nil) {
			row = &event.Items[i]
		}
	}

	deletion := blankObject(event, keptInDelete)
	for i, member := range event.Items {
		switch {
		case member.Key == "op":
			deletion.Items[i] = jsontree.Value{Kind: jsontree.String, Text: "d"}
		case member.Key == "before" && row != nil:
			deletion.Items[i] = blankObject(row, func(column string) bool { return slices.Contains(keyColumns, column) })
		case member.Key == "source" && member.Kind == jsontree.Object:
			deletion.Items[i] = blankObject(&member, func(field string) bool { return field != statementField })
		}
		deletion.Items[i].Key = member.Key
	}
	return &deletion
}

// blankObject returns a copy in which all other members are null.
func blankObject(object *jsontree.Value, keeps func(member string) bool) jsontree.Value {
	blanked := jsontree.Value{Kind: jsontree.Object, Items: slices.Clone(object.Items)}
	for i, member := range blanked.Items {
		if !keeps(member.Key) {
			blanked.Items[i] = jsontree.Value{Kind: jsontree.Null, Key: member.Key, Text: "null"}
		}
	}
	return blanked
}
