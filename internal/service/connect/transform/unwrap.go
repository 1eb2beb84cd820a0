package transform

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

const (
	keyDeleteMode  = "delete.tombstone.handling.mode"
	keyTruncations = "klamm.truncations"
)

// debeziumPlugins returns the transforms for change events.
func debeziumPlugins() []Plugin {
	plugin := func(name string, open func(settings) (transform, error), keys []connect.Key) Plugin {
		return Plugin{Definition: connect.Definition{Class: "io.debezium.transforms." + name, Keys: keys}, newTransform: open}
	}
	unwrap := plugin("ExtractNewRecordState", extractNewRecordState, unwrapKeys())
	unwrap.Upgrade = upgradeUnwrapKeys
	oldUnwrap := plugin("UnwrapFromEnvelope", extractNewRecordState, unwrapKeys())
	oldUnwrap.Upgrade = upgradeOldUnwrap
	return []Plugin{
		unwrap,
		oldUnwrap,
		plugin("ByLogicalTableRouter", byLogicalTableRouter, tableRouterKeys()),
		plugin("outbox.EventRouter", eventRouter, outboxKeys()),
	}
}

func unwrapKeys() []connect.Key {
	return append(oldUnwrapKeys(), []connect.Key{
		{
			Name: keyDeleteMode, Default: "tombstone", Doc: "What becomes of a delete and its tombstone.",
			Values: []string{"tombstone", "drop", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"},
		},
		{Name: "add.fields", Type: connect.KeyList, Doc: "Fields of the event to add to the row, such as op,source.ts_ms:time."},
		{Name: "add.fields.prefix", Default: "__", Doc: "The beginning of the added fields' names."},
		{Name: "add.headers", Type: connect.KeyList, Doc: "Fields of the event to add as headers."},
		{Name: "add.headers.prefix", Default: "__", Doc: "The beginning of the added headers' names."},
		{Name: "route.by.field", Doc: "The column whose value becomes the topic."},
		useDefaultsKey(),
		choiceKey(keyTruncations, "Whether a truncation, which has no row, is a bad record or is dropped.", "fail", "drop"),
		{Name: "drop.fields.header.name", Unsupported: "use ReplaceField"},
	}...)
}

// eventField is a field of the envelope, or of a struct in it, and its new name.
type eventField struct{ parent, name, as string }

func eventFields(config settings, key string) (fields []eventField) {
	for _, entry := range config.List(key) {
		path, alias, _ := strings.Cut(entry, ":")
		f := eventField{name: path, as: config.String(key+".prefix") + cmp.Or(alias, strings.ReplaceAll(path, ".", "_"))}
		switch parent, name, nested := strings.Cut(path, "."); {
		case nested:
			f.parent, f.name = parent, name
		case slices.Contains([]string{"id", "total_order", "data_collection_order"}, path):
			f.parent = "transaction"
		case !slices.Contains([]string{"op", "ts_ms", "ts_us", "ts_ns"}, path):
			f.parent = "source"
		}
		fields = append(fields, f)
	}
	return fields
}

func (f eventField) schema(envelope *connect.Schema) (*connect.Schema, error) {
	s := envelope
	for _, name := range []string{f.parent, f.name} {
		if i := s.FieldIndex(name); i >= 0 {
			s = s.Fields[i].Schema
		} else if name != "" {
			return nil, errNoField(name)
		}
	}
	s = new(*s)
	s.Optional = true
	return s, nil
}

func (f eventField) value(event *connect.Struct, defaults *connect.Defaults) any {
	if f.parent != "" {
		if event, _ = event.Get(f.parent).(*connect.Struct); event == nil {
			return nil
		}
	}

	// Only the fields of a row are the user's data.
	if f.parent != "before" && f.parent != "after" {
		defaults = &connect.Defaults{}
	}
	return defaults.Field(event, event.Schema.FieldIndex(f.name))
}

var errTruncation = errors.New("a truncation has no row to extract, so readers would keep the table's old rows; " +
	"use a sink that reads change events, or empty the copy yourself and set this transform's " + keyTruncations + "=drop")

// unwrapper is ExtractNewRecordState.
type unwrapper struct {
	mode, routeBy    string
	rewrite          bool
	dropsTruncations bool
	defaults         *connect.Defaults
	fields, headers  []eventField
	schemasOf        func(*connect.Schema) (unwrapped, error)
}

// unwrapped has the schemas that result from one envelope.
type unwrapped struct {
	after, row *connect.Schema
	headers    []*connect.Schema
}

func extractNewRecordState(config settings) (transform, error) {
	u := &unwrapper{
		mode: config.String(keyDeleteMode), routeBy: config.String("route.by.field"), defaults: config.defaults,
		fields: eventFields(config, "add.fields"), headers: eventFields(config, "add.headers"),
	}

	// Whoever drops deletes does not want truncations either.
	u.dropsTruncations = config.String(keyTruncations) == "drop" || u.mode == "drop"

	if config.Bool(keyOperationHeader) {
		u.headers = append(u.headers, eventField{name: "op", as: "__debezium-operation"})
	}
	for _, name := range config.List(keySourceFields) {
		u.fields = append(u.fields, eventField{parent: "source", name: name, as: "__" + name})
	}

	u.rewrite, u.schemasOf = strings.HasPrefix(u.mode, "rewrite"), memo(u.derive)
	return u.apply, nil
}

func (u *unwrapper) derive(envelope *connect.Schema) (d unwrapped, err error) {
	d.after = envelope.Fields[envelope.FieldIndex("after")].Schema
	fields := slices.Clone(d.after.Fields)
	if u.rewrite {
		fields = append(fields, connect.Field{Name: "__deleted", Schema: &connect.Schema{Type: connect.TypeString, Optional: true}})
	}
	for i, f := range slices.Concat(u.fields, u.headers) {
		s, err := f.schema(envelope)
		if err != nil {
			return d, err
		}
		if i < len(u.fields) {
			fields = append(fields, connect.Field{Name: f.as, Schema: s})
		} else {
			d.headers = append(d.headers, s)
		}
	}
	d.row, err = structOf(d.after, fields)
	return d, err
}

func (u *unwrapper) apply(r *connect.Record) (bool, error) {
	if r.Value == nil {
		u.markTombstone(r)
		return u.mode == "rewrite-with-tombstone", nil
	}
	event := values.ChangeEvent(r.Value)
	if event == nil {
		return true, nil
	}
	row, _ := event.Get("after").(*connect.Struct)
	deleted := row == nil
	if deleted {
		row, _ = event.Get("before").(*connect.Struct)
	}
	if event.Get("op") == "t" && !u.dropsTruncations {
		return false, errTruncation
	}
	if row == nil || deleted && u.mode == "drop" {
		return false, nil
	}
	schemas, err := u.schemasOf(event.Schema)
	if err != nil {
		return false, err
	}
	if u.routeBy != "" {
		if row.Get(u.routeBy) == nil {
			return false, fmt.Errorf("the field %q, which names the topic, is null or missing", u.routeBy)
		}
		r.Topic = values.Format(row.Get(u.routeBy))
	}
	r.Headers = slices.Clip(r.Headers)
	for i, f := range u.headers {
		r.Headers = append(r.Headers, connect.Header{Key: f.as, Schema: schemas.headers[i], Value: f.value(event, u.defaults)})
	}
	if deleted && !u.rewrite {
		if r.ValueSchema, r.Value = schemas.after, nil; u.mode == "delete-to-tombstone" {
			r.ValueSchema = nil
		}
		return true, nil
	}
	all := fieldValues(row, u.defaults)
	if u.rewrite {
		all = append(all, fmt.Sprint(deleted))
	}
	for _, f := range u.fields {
		all = append(all, f.value(event, u.defaults))
	}
	r.ValueSchema, r.Value = schemas.row, &connect.Struct{Schema: schemas.row, Values: all}
	return true, nil
}

// markTombstone adds the only header that a record without an event can have.
func (u *unwrapper) markTombstone(r *connect.Record) {
	for _, f := range u.headers {
		if f.name == "op" {
			header := connect.Header{Key: f.as, Schema: &connect.Schema{Type: connect.TypeString}, Value: "d"}
			r.Headers = append(slices.Clip(r.Headers), header)
		}
	}
}
