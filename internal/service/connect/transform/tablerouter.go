package transform

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

func tableRouterKeys() []connect.Key {
	return []connect.Key{
		requiredKey("topic.regex", connect.KeyString, "The pattern that the whole topic has to match."),
		requiredKey("topic.replacement", connect.KeyString, "The new topic, with $1 or ${name} for a group."),
		{Name: "key.enforce.uniqueness", Type: connect.KeyBoolean, Default: "true", Doc: "Whether keys get a field for their table."},
		{Name: "key.field.name", Default: "__dbz__physicalTableIdentifier", Doc: "The name of that field."},
		{Name: "key.field.regex", Doc: "A pattern for the old topic, which is otherwise the field's value."},
		{Name: "key.field.replacement", Doc: "The field's value if the pattern matches."},
		{Name: "schema.name.adjustment.mode", Default: "none", Unsupported: "choose a topic that is a valid name in Avro"},
	}
}

// tableRouter is ByLogicalTableRouter, which merges the topics of equal tables.
type tableRouter struct {
	keyField       string // empty if keys stay as they are
	keyOf, valueOf func(*connect.Schema) (*connect.Schema, error)
}

func byLogicalTableRouter(config settings) (transform, error) {
	route, err := replacer(config, "topic.regex", "topic.replacement")
	if err != nil {
		return nil, err
	}
	if config.String("key.field.regex") != "" && config.String("key.field.replacement") == "" {
		return nil, &connect.KeyError{Key: "key.field.replacement", Reason: "key.field.regex needs it"}
	}
	identify, err := replacer(config, "key.field.regex", "key.field.replacement")
	keyField := config.String("key.field.name")
	if !config.Bool("key.enforce.uniqueness") {
		keyField = ""
	}
	routers := map[string]*tableRouter{}
	return func(r *connect.Record) (bool, error) {
		topic, matches := route(r.Topic)
		if !matches {
			return true, nil
		}
		if routers[topic] == nil {
			if len(routers) >= cacheSize {
				clear(routers)
			}
			routers[topic] = newTableRouter(topic, keyField)
		}
		table, _ := identify(r.Topic)
		r.Topic = topic
		return true, routers[topic].apply(r, table)
	}, err
}

func newTableRouter(topic, keyField string) *tableRouter {
	key := func(s *connect.Schema) (*connect.Schema, error) {
		fields := slices.Clip(s.Fields)
		if keyField != "" {
			fields = append(fields, connect.Field{Name: keyField, Schema: &connect.Schema{Type: connect.TypeString}})
		}
		return structOf(renamed(s, topic+".Key"), fields)
	}
	value := func(s *connect.Schema) (*connect.Schema, error) {
		row := renamed(s.Fields[s.FieldIndex("after")].Schema, topic+".Value")
		envelope := renamed(s, topic+".Envelope")
		envelope.Fields = slices.Clone(s.Fields)
		for i, f := range s.Fields {
			if isRow(f.Name) {
				envelope.Fields[i].Schema = row
			}
		}
		return envelope, nil
	}
	return &tableRouter{keyField: keyField, keyOf: memo(key), valueOf: memo(value)}
}

func isRow(field string) bool { return field == "before" || field == "after" }

func renamed(s *connect.Schema, name string) *connect.Schema {
	s = new(*s)
	s.Name = name
	return s
}

func (t *tableRouter) apply(r *connect.Record, table string) (err error) {
	if key, ok := r.Key.(*connect.Struct); ok && !strings.HasPrefix(key.Schema.Name, "io.debezium.") {
		if r.KeySchema, err = t.keyOf(key.Schema); err != nil {
			return err
		}
		all := slices.Clip(key.Values)
		if t.keyField != "" {
			all = append(all, table)
		}
		r.Key = &connect.Struct{Schema: r.KeySchema, Values: all}
	}
	if event := values.ChangeEvent(r.Value); event != nil {
		r.ValueSchema, err = t.valueOf(event.Schema)
		all := slices.Clone(event.Values)
		for i, f := range r.ValueSchema.Fields {
			if row, ok := all[i].(*connect.Struct); ok && isRow(f.Name) {
				all[i] = &connect.Struct{Schema: f.Schema, Values: row.Values}
			}
		}
		r.Value = &connect.Struct{Schema: r.ValueSchema, Values: all}
	}
	return err
}
