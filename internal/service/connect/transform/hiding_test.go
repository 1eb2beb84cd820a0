package transform_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

func TestATransformThatWouldHideNothingStopsTheTask(t *testing.T) {
	structWith := func(name, field string, s *connect.Schema, v any) *connect.Struct {
		schema := &connect.Schema{Type: connect.TypeStruct, Name: name, Fields: []connect.Field{{Name: field, Schema: s}}}
		return &connect.Struct{Schema: schema, Values: []any{v}}
	}
	text := &connect.Schema{Type: connect.TypeString}
	row := structWith("shop.t.Value", "card", text, "4111")

	for _, c := range []struct {
		value          any
		optional, want string
	}{
		{row, "", ""},
		{nil, "", ""},
		{structWith("io.debezium.connector.common.Heartbeat", "ts_ms", text, "1"), "", ""},
		{structWith("shop.t.Value", "card_number", text, "4111"), "", `no field "card"`},
		{structWith("shop.t.Envelope", "after", row.Schema, row), "card", "inside a change event"},
		{map[string]any{"after": map[string]any{"card": "4111"}}, "*", "inside a change event"},
		{map[string]any{"Card": "4111"}, "card", `spelled "Card"`},
		{map[string]any{"id": "1"}, "", "klamm.optional.fields"},
		{map[string]any{"id": "1"}, "card", ""},
	} {
		for class, key := range map[string]string{"MaskField$Value": "fields", "ReplaceField$Value": "exclude"} {
			config := properties("transforms.t.", "type="+class, key+"=card", "klamm.optional.fields="+c.optional)
			config["transforms"] = "t"
			chain, err := transform.NewChain(config)
			if err != nil {
				t.Fatal(err)
			}

			r := connect.Record{Value: c.value}
			if v, ok := c.value.(*connect.Struct); ok {
				r.ValueSchema = v.Schema
			}

			_, err = chain.Apply(&r)
			_, isSkippable := errors.AsType[*transform.Error](err)
			if isSkippable || (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s on %v: got %v, want %q", class, c.value, err, c.want)
			}
		}
	}
}
