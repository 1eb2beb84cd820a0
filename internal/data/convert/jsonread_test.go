package convert_test

import (
	"testing"

	"github.com/klamm/klamm/internal/data/convert"
)

func TestJSONThatWouldBecomeAnotherNumberIsRefused(t *testing.T) {
	const decimal = `{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"`

	for _, c := range []struct {
		format, schema, payload string
		refused                 bool
	}{
		{"BASE64", decimal + `}}`, `""`, true},
		{"BASE64", decimal + `}}`, `"1250"`, false}, // it is how Java writes -26587.00
		{"BASE64", decimal + `,"connect.decimal.precision":"6"}}`, `"1250"`, true},
		{"NUMERIC", decimal + `}}`, `"1250"`, true},
		{"NUMERIC", decimal + `}}`, `"null"`, true},
		{"NUMERIC", decimal + `}}`, `"BOI="`, false},
		{"BASE64", `{"type":"float"}`, `1e39`, true},
		{"BASE64", `{"type":"float"}`, `"Infinity"`, false},
	} {
		converter, err := convert.New("JsonConverter", map[string]string{"decimal.format": c.format}, false)
		if err != nil {
			t.Fatal(err)
		}

		_, v, err := converter.Decode(t.Context(), "t", []byte(`{"schema":`+c.schema+`,"payload":`+c.payload+`}`))
		if (err != nil) != c.refused {
			t.Errorf("%+v: got %v, %v", c, v, err)
		}
	}
}
