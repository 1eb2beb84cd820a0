package transform_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/unavailable"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

func recordOf(t *testing.T, envelope string) connect.Record {
	r := connect.Record{
		Topic:     "Shop",
		Key:       "17",
		Timestamp: time.UnixMilli(1),
		Headers:   []connect.Header{{Key: "n", Value: int16(300)}, {Key: "at", Value: time.UnixMilli(1735606861002)}},
	}

	c, err := convert.NewJSON(nil, nil)
	if err == nil {
		r.ValueSchema, r.Value, err = c.Decode(t.Context(), "t", []byte(envelope))
	}
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestTransformsFollowTheirDocumentation(t *testing.T) {
	inputs := map[string]string{}
	for _, line := range lines(t, "inputs.txt") {
		name, envelope, _ := strings.Cut(line, " ")
		inputs[name] = envelope
	}
	cases := slices.DeleteFunc(lines(t, "documented.txt"), func(line string) bool { return line == "" || line[0] == '#' })
	withGaps := strings.NewReplacer("GAP", unavailable.Placeholder).Replace

	synctest.Test(t, func(t *testing.T) { // for its fixed clock
		for pair := range slices.Chunk(cases, 2) {
			parts := strings.Split(withGaps(pair[0]), " | ")
			config := properties("transforms.t.", append(parts[2:], "type="+parts[1])...)
			config["transforms"] = "t"

			input := cmp.Or(inputs[parts[0]], `{"schema":null,"payload":`+parts[0]+"}")
			if got := describeResult(t, config, input); !strings.Contains(got, withGaps(pair[1])) {
				t.Errorf("%s\n got %s\nwant %s", pair[0], got, pair[1])
			}

			// No other input may make it panic, or change the original.
			for _, other := range inputs {
				describeResult(t, config, other)
			}
		}
	})
}

func describeResult(t *testing.T, config map[string]string, input string) string {
	chain, err := transform.NewChain(config)
	if err != nil {
		t.Fatal(err)
	}
	warnings := ""
	chain.Warn = func(message string, _ ...any) { warnings += "; " + message }

	r := recordOf(t, input)
	original := r.Value
	before := values.String(original)
	keep, err := chain.Apply(&r)
	switch {
	case values.String(original) != before:
		t.Errorf("%v has changed the original record", config)
	case err != nil:
		return err.Error()
	case !keep:
		return "dropped" + warnings + "."
	}

	schema, _ := json.Marshal(r.ValueSchema)
	c, _ := convert.NewJSON(map[string]string{"schemas.enable": "false"}, nil)
	encoded, err := c.Encode(t.Context(), r.Topic, r.ValueSchema, r.Value)
	if err != nil && r.Value != nil {
		t.Errorf("%v gives a value that does not fit its schema: %v", config, err)
	}
	return fmt.Sprintf("%s@%d %s %s %s %s%s.",
		r.Topic, r.Timestamp.UnixMilli(), values.String(r.Key), values.String(r.Value), schema, encoded, warnings)
}

func TestNoTwoTransformsShareAShortName(t *testing.T) {
	classes := map[string]string{}
	for _, p := range transform.Plugins() {
		short := p.Class[strings.LastIndex(p.Class, ".")+1:]
		if other, taken := classes[short]; taken {
			t.Errorf("%s hides %s", other, p.Class)
		}
		classes[short] = p.Class
	}
}
