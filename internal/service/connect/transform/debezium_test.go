package transform_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/service/connect/transform"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func stringStruct(name string, fields ...string) *connect.Schema {
	s := &connect.Schema{Type: connect.TypeStruct, Name: name, Optional: true}
	for _, field := range fields {
		s.Fields = append(s.Fields, connect.Field{Name: field, Schema: &connect.Schema{Type: connect.TypeString, Optional: true}})
	}
	return s
}

// change returns an event for a row of an outbox table, or a tombstone if op is empty.
func change(op, payload string) connect.Record {
	key := connect.NewStruct(stringStruct("db.t1.Key", "id")).Set("id", "1")
	row := connect.NewStruct(stringStruct("db.t1.Value", "id", "aggregatetype", "aggregateid", "payload"))
	row.Values = []any{"1", "A", "7", payload}
	source := connect.NewStruct(stringStruct("Source", "table")).Set("table", "t1")
	event := connect.NewStruct(stringStruct("db.t1.Envelope", "before", "after", "source", "op")).Set("source", source).Set("op", op)
	event.Schema.Fields[0].Schema, event.Schema.Fields[1].Schema, event.Schema.Fields[2].Schema = row.Schema, row.Schema, source.Schema
	r := connect.Record{Topic: "db.t1", KeySchema: key.Schema, Key: key, ValueSchema: event.Schema, Value: event}
	switch op {
	case "":
		r.ValueSchema, r.Value = nil, nil
	case "d":
		event.Set("before", row)
	case "c", "u":
		event.Set("after", row)
	}
	return r
}

func transformed(t *testing.T, r connect.Record, class string, pairs ...string) string {
	t.Helper()
	config := properties("transforms.t.", append(pairs, "type=io.debezium.transforms."+class)...)
	config["transforms"] = "t"
	chain, err := transform.NewChain(config)
	if err != nil {
		return err.Error()
	}
	original, before := r, values.String(r.Key)+values.String(r.Value)
	if keep, err := chain.Apply(&r); !keep {
		return fmt.Sprint("dropped ", err)
	}
	if values.String(original.Key)+values.String(original.Value) != before {
		t.Errorf("%s has changed the original record", class)
	}
	c, _ := convert.New("Json", properties("", "schemas.enable=false"), false)
	key, keyErr := c.Encode(t.Context(), "t", r.KeySchema, r.Key)
	value, valueErr := c.Encode(t.Context(), "t", r.ValueSchema, r.Value)
	if keyErr != nil || valueErr != nil {
		t.Fatal(keyErr, valueErr)
	}
	text := fmt.Sprintf("%s %s %s;", r.Topic, key, value)
	for _, h := range r.Headers {
		text += fmt.Sprintf(" %s=%v", h.Key, h.Value)
	}
	return text
}

// interop/connect/debezium compares these transforms with Debezium's own.
const errTruncation = "a truncation has no row to extract, so readers would keep the table's old rows; " +
	"use a sink that reads change events, or empty the copy yourself and set this transform's klamm.truncations=drop"

func TestDebeziumsTransforms(t *testing.T) {
	const unwrap, route, outbox = "ExtractNewRecordState ", "ByLogicalTableRouter ", "outbox.EventRouter "
	const mode = "delete.tombstone.handling.mode="
	const expand = outbox + "table.expand.json.payload=true"
	for _, c := range []struct{ op, payload, config, want string }{
		{"c", "p", unwrap + "add.fields=op,table:t add.headers=source.table", `"payload":"p","__op":"c","__t":"t1"}; __source_table=t1`},
		{"c", "p", unwrap + "route.by.field=aggregatetype", `A {"id":"1"} {"id":"1",`},
		{"c", "p", unwrap + "add.fields=nothing", `has no field "nothing"`},
		{"d", "p", unwrap + "drop.tombstones=false", `db.t1 {"id":"1"} null;`},
		{"d", "p", unwrap + "drop.tombstones=true", "dropped <nil>"},
		{"d", "p", unwrap + "delete.handling.mode=none", `db.t1 {"id":"1"} null;`},
		{"d", "p", unwrap + "drop.tombstones=false delete.handling.mode=rewrite", `"__deleted":"true"}`},
		{"", "", unwrap + "drop.tombstones=false delete.handling.mode=rewrite", `db.t1 {"id":"1"} ;`},
		{"", "", unwrap + "delete.handling.mode=rewrite", "dropped <nil>"},
		{"d", "p", unwrap + "delete.handling.mode=keep", "transforms.t.delete.handling.mode: invalid value"},
		{"d", "p", unwrap + mode + "drop delete.handling.mode=rewrite", "dropped <nil>"},
		{"d", "p", "UnwrapFromEnvelope ", "dropped <nil>"},
		{"d", "p", "UnwrapFromEnvelope drop.deletes=false", `db.t1 {"id":"1"} null;`},
		{"c", "p", "UnwrapFromEnvelope operation.header=true add.source.fields=table", `"__table":"t1"}; __debezium-operation=c`},
		{"d", "p", unwrap + mode + "rewrite delete.handling.mode=rewrite", `"__deleted":"true"}`},
		{"d", "p", unwrap + mode + "delete-to-tombstone", `db.t1 {"id":"1"} ;`},
		{"d", "p", unwrap + mode + "rewrite", `"__deleted":"true"}`},
		{"d", "p", unwrap + mode + "drop", "dropped <nil>"},
		{"", "", unwrap, "dropped <nil>"},
		{"t", "", unwrap + " klamm.truncations=drop", "dropped <nil>"},
		{"t", "", unwrap, "dropped transform t (ExtractNewRecordState): " + errTruncation},
		{"", "", unwrap + mode + "rewrite-with-tombstone", `db.t1 {"id":"1"} ;`},
		{"c", "p", route + "topic.regex=(.*)[0-9] topic.replacement=$1", `db.t {"id":"1","__dbz__physicalTableIdentifier":"db.t1"} {"before"`},
		{"", "", route + "topic.regex=.* topic.replacement=x key.field.name=n key.field.regex=.*(.) key.field.replacement=$1",
			`x {"id":"1","n":"1"} ;`},
		{"", "", route + "topic.regex=db topic.replacement=x", `db.t1 {"id":"1"} ;`},
		{"c", "p", outbox, `outbox.event.A "7" "p"; id=1`},
		{"c", "p", outbox + "table.fields.additional.placement=id:envelope:n,aggregateid:header", `{"payload":"p","n":"1"}; id=1 aggregateid=7`},
		{"c", "", outbox + "route.tombstone.on.empty.payload=true", `"7" ; id=1`},
		{"c", "p", outbox + "route.by.field=kind", `has no field "kind"`},
		{"d", "p", outbox, "dropped <nil>"},
		{"u", "p", outbox + "table.op.invalid.behavior=fatal", "was updated"},
		{"c", `{"z":[1,2.5],"n":null,"a":[{"x":1},{"y":9007199254740993}]}`, expand,
			`{"z":[1.0,2.5],"a":[{"x":1,"y":null},{"x":null,"y":9007199254740993}]}`},
		{"c", `[1,"a"]`, expand, `"[1,\"a\"]"`},
	} {
		words := strings.Fields(c.config)
		if got := transformed(t, change(c.op, c.payload), words[0], words[1:]...); !strings.Contains(got, c.want) {
			t.Errorf("%s on %q\n got %s\nwant %s", c.config, c.op, got, c.want)
		}
	}
}

func FuzzAnExpandedPayloadFitsItsSchema(f *testing.F) {
	mutate.Add(f, 300, []byte(`{"a":[{"b":[]},{"b":[1,3000000000,null]},{"b":null}],"c":{"d":true,"d":false},"e":[[],["x"]],"f":1e3}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		got := transformed(t, change("c", strings.ToValidUTF8(string(data), "")), "outbox.EventRouter", "table.expand.json.payload=true")
		if !strings.HasPrefix(got, "outbox.event.A ") {
			t.Error(got)
		}
	})
}
