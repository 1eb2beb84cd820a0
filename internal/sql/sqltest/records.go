package sqltest

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// sourceOf returns a source that says what formats a topic has.
func (r *run) sourceOf(topic string) (*plan.Source, error) {
	for _, name := range slices.Sorted(maps.Keys(r.catalog.Sources)) {
		if s := r.catalog.Sources[name]; s.Topic == topic {
			return s, nil
		}
	}
	topics, _ := r.cluster.Topics(r.ctx)
	return nil, fmt.Errorf("no stream or table has the topic %s; %s", topic, syntax.Suggest(topic, topics, "declare one"))
}

// withSchema returns the options for a registered schema, which may differ from the columns of the source.
func (r *run) withSchema(o format.Options, id int) (format.Options, error) {
	if o.Format == format.Protobuf && r.declared[o.Subject()] != id {
		o.FullName = ""
	}
	t, err := o.Registered(r.ctx, o.Registry, id, func(name string) string { return name })
	if o.SchemaID, o.Columns, o.Unwrapped = id, t.Fields, t.Kind != types.KindStruct; o.Unwrapped {
		o.Columns = []types.Field{{Name: "ROWVAL", Type: t}}
	}
	return o, err
}

func (r *run) produce(in Record) error {
	source, err := r.sourceOf(in.Topic)
	if err != nil {
		return err
	}
	out := &kgo.Record{Topic: in.Topic, Timestamp: time.UnixMilli(0)}
	if in.Timestamp != nil {
		ms, _ := in.Timestamp.Int64()
		out.Timestamp = time.UnixMilli(ms)
	}
	for _, h := range in.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: h.Value})
	}
	if out.Key, err = r.encode(source.FormatOptions(plan.KeyRole, r.cluster.Registry()), in.Key); err != nil {
		return fmt.Errorf("its key: %w", err)
	}
	if w := in.Window; w != nil && out.Key != nil {
		if strings.EqualFold(w.Type, "session") {
			out.Key = binary.BigEndian.AppendUint64(out.Key, uint64(w.End))
		}
		out.Key = binary.BigEndian.AppendUint64(out.Key, uint64(w.Start))
	}
	if out.Value, err = r.encode(source.FormatOptions(plan.ValueRole, r.cluster.Registry()), in.Value); err != nil {
		return fmt.Errorf("its value: %w", err)
	}
	return r.cluster.Produce(r.ctx, out)
}

// encode converts JSON to the format of a topic. JSON and DELIMITED are written as they are, so that a case can have bad records.
func (r *run) encode(o format.Options, raw json.RawMessage) (_ []byte, err error) {
	switch id := r.declared[o.Subject()]; {
	case isNull(raw):
		return nil, nil
	case o.Format == format.JSON:
		return raw, nil
	case o.Format == format.JSONSchema:
		return append(format.HeaderOf(id).Append(nil), raw...), nil
	case o.Format == format.Delimited || len(o.Columns) == 0:
		return []byte(textOf(raw)), nil
	case id != 0 && o.Format.UsesRegistry():
		if o, err = r.withSchema(o, id); err != nil {
			return nil, err
		}
	}
	asJSON := format.Options{Spec: format.Spec{Format: format.JSON, Unwrapped: o.Unwrapped}, Columns: inUpperCase(types.StructOf(o.Columns...)).Fields}
	row := make(types.Row, len(o.Columns))
	if _, err := format.New(asJSON).Decode(r.ctx, nil, raw, row); err != nil {
		return nil, err
	}
	return format.New(o).Append(r.ctx, []byte{}, row)
}

// inUpperCase returns a type whose fields match JSON in any case, unless two differ only in that.
func inUpperCase(t types.Type) types.Type {
	if t.Elem != nil {
		t.Elem = new(inUpperCase(*t.Elem))
	}
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		if t.Fields[i].Type = inUpperCase(f.Type); t.FieldIndex(strings.ToUpper(f.Name)) < 0 {
			t.Fields[i].Name = strings.ToUpper(f.Name)
		}
	}
	return t
}

// decode converts a key or a value to JSON, and returns its type.
func (r *run) decode(o format.Options, data []byte) (text []byte, t types.Type, err error) {
	h, payload, headerErr := schema.ParseHeader(data)
	if headerErr == nil && o.Format.UsesRegistry() && o.Format != format.JSONSchema {
		if o, err = r.withSchema(o, int(h.ID)); err != nil {
			return nil, t, err
		}
	}
	if t = types.StructOf(o.Columns...); o.Unwrapped {
		t = o.Columns[0].Type
	}
	switch {
	case data == nil:
		return []byte("null"), t, nil
	case o.Format == format.JSON:
		return data, t, nil
	case o.Format == format.JSONSchema:
		return payload, t, headerErr
	case o.Format == format.Delimited || len(o.Columns) == 0:
		return jsontree.AppendString(nil, string(data)), types.Of(types.KindString), nil
	}
	row := make(types.Row, len(o.Columns))
	_, err = format.New(o).Decode(r.ctx, nil, data, row)
	if o.Unwrapped {
		return types.TimesAsNumbers.Append(nil, row[0], &t), t, err
	}
	return types.TimesAsNumbers.AppendObject(nil, row, o.Columns), t, err
}
