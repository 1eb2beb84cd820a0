package transform

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

const keyPlacements = "table.fields.additional.placement"

func outboxKeys() []connect.Key {
	return []connect.Key{
		{Name: "table.field.event.id", Default: "id", Doc: "The column for the header id."},
		{Name: "table.field.event.key", Default: "aggregateid", Doc: "The column for the key."},
		{Name: "table.field.event.payload", Default: "payload", Doc: "The column for the value."},
		{Name: "table.field.event.timestamp", Doc: "The column for the record's time."},
		{Name: keyPlacements, Type: connect.KeyList, Doc: "More columns, as COLUMN:header, :envelope or :partition, then :NAME."},
		{Name: "table.expand.json.payload", Type: connect.KeyBoolean, Default: "false", Doc: "Whether a payload in JSON becomes a struct."},
		{
			Name: "table.op.invalid.behavior", Default: "warn", Values: []string{"warn", "error", "fatal"},
			Doc: "With fatal, an update of the table is a bad record. Otherwise it is dropped.",
		},
		useDefaultsKey(),
		{Name: "route.by.field", Default: "aggregatetype", Doc: "The column that chooses the topic."},
		{Name: "route.topic.regex", Default: "(?<routedByValue>.*)", Doc: "The pattern for that column's value."},
		{Name: "route.topic.replacement", Default: "outbox.event.${routedByValue}", Doc: "The topic if the pattern matches."},
		{Name: "route.tombstone.on.empty.payload", Type: connect.KeyBoolean, Default: "false", Doc: "Whether no payload gives a tombstone."},
		{Name: "table.field.event.schema.version", Unsupported: "put the version into a header with " + keyPlacements},
		{Name: "table.field.additional.missing", Default: "error", Unsupported: "list only columns that exist"},
		{Name: "table.fields.additional.error.on.missing", Default: "true", Unsupported: "list only columns that exist"},
		{Name: "table.json.payload.null.behavior", Default: "ignore", Unsupported: "leave the payload unexpanded to keep its nulls"},
		{Name: "table.json.payload.empty.array.behavior", Default: "ignore", Unsupported: "leave the payload unexpanded to keep them"},
	}
}

// outbox is EventRouter, which turns the rows of an outbox table into messages.
type outbox struct {
	settings
	route      func(string) (string, bool)
	placements []placement
	schemas    schemaSet
}

type placement struct{ column, place, name string }

func eventRouter(config settings) (_ transform, err error) {
	o := &outbox{settings: config, schemas: schemaSet{}}
	o.placements = []placement{{config.String("table.field.event.id"), "header", "id"}}
	for _, entry := range config.List(keyPlacements) {
		parts := append(strings.Split(entry, ":"), "", "")
		if len(parts) > 5 || !slices.Contains([]string{"header", "envelope", "partition"}, parts[1]) {
			return nil, &connect.KeyError{Key: keyPlacements, Reason: fmt.Sprintf("%q is not COLUMN:header, :envelope or :partition", entry)}
		}
		o.placements = append(o.placements, placement{parts[0], parts[1], cmp.Or(parts[2], parts[0])})
	}
	o.route, err = replacer(config, "route.topic.regex", "route.topic.replacement")
	return o.apply, err
}

func (o *outbox) apply(r *connect.Record) (bool, error) {
	event := values.ChangeEvent(r.Value)
	if event == nil {
		return r.Value != nil, nil
	}
	if event.Get("op") == "u" && o.String("table.op.invalid.behavior") == "fatal" {
		return false, errors.New("a row of the outbox table was updated; applications may only insert and delete there")
	}
	row, _ := event.Get("after").(*connect.Struct)
	if row == nil || event.Get("op") == "u" {
		return false, nil
	}
	var missing error
	column := func(name string) (*connect.Schema, any) {
		i := row.Schema.FieldIndex(name)
		if i < 0 {
			missing = errNoField(name)
			return nil, nil
		}
		return row.Schema.Fields[i].Schema, o.defaults.Field(row, i)
	}
	_, kind := column(o.String("route.by.field"))
	r.KeySchema, r.Key = column(o.String("table.field.event.key"))
	r.ValueSchema, r.Value = column(o.String("table.field.event.payload"))
	isEmpty := r.Value == nil || r.Value == ""
	if text, ok := r.Value.(string); ok && o.Bool("table.expand.json.payload") {
		if s, v, ok := o.schemas.expandJSON(text, o.String("table.field.event.payload")); ok {
			r.ValueSchema, r.Value = s, v
		}
	}
	fields, all := []connect.Field{{Name: "payload", Schema: r.ValueSchema}}, []any{r.Value}
	r.Headers, r.Partition = slices.Clip(r.Headers), nil
	for _, p := range o.placements {
		switch s, v := column(p.column); {
		case p.place == "header":
			r.Headers = append(r.Headers, connect.Header{Key: p.name, Schema: s, Value: v})
		case p.place == "envelope":
			fields, all = append(fields, connect.Field{Name: p.name, Schema: s}), append(all, v)
		case v != nil:
			n, err := strconv.ParseUint(values.Format(v), 10, 31)
			if err != nil {
				return false, fmt.Errorf("the field %q is not the number of a partition", p.column)
			}
			r.Partition = new(int32(n))
		}
	}
	if millis, ok := event.Get("ts_ms").(int64); ok {
		r.Timestamp = time.UnixMilli(millis)
	}
	var err error
	if name := o.String("table.field.event.timestamp"); name != "" {
		r.Timestamp, err = eventTime(column(name))
	}
	if err := cmp.Or(missing, err); err != nil {
		return false, err
	} else if kind == nil || kind == "" {
		return false, fmt.Errorf("the field %q, which chooses the topic, is empty", o.String("route.by.field"))
	}
	if isEmpty && o.Bool("route.tombstone.on.empty.payload") {
		r.ValueSchema, r.Value = nil, nil
	} else if len(fields) > 1 {
		name := strings.TrimSuffix(event.Schema.Name, "Envelope") + values.Format(kind) + ".Value"
		s, err := structOf(&connect.Schema{Name: name}, fields)
		if err != nil {
			return false, err
		}
		r.ValueSchema = o.schemas.intern(s)
		r.Value = &connect.Struct{Schema: r.ValueSchema, Values: all}
	}
	r.Topic, _ = o.route(values.Format(kind))
	return true, nil
}

func eventTime(s *connect.Schema, v any) (time.Time, error) {
	switch v := v.(type) {
	case time.Time:
		return v, nil
	case string:
		if t, err := time.Parse(time.RFC3339Nano, v); err == nil {
			return t, nil
		}
	case int64:
		switch s.Name {
		case "io.debezium.time.MicroTimestamp":
			return time.UnixMicro(v), nil
		case "io.debezium.time.NanoTimestamp":
			return time.Unix(0, v), nil
		}
		return time.UnixMilli(v), nil
	}
	return time.Time{}, errors.New("the field that table.field.event.timestamp names holds no timestamp")
}
