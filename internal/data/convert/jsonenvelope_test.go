package convert

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzAnEnvelopeReadsTheSameAfterAnother(f *testing.F) {
	const first = `{"schema":{"type":"array","items":{"type":"int8"}},"payload":[1]}`
	mutate.Add(f, 500, []byte(first))
	f.Add([]byte(first[:len(first)-1] + `,"third":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		var results [2]string
		for i := range results {
			c, err := New("JsonConverter", nil, false)
			if err == nil && i == 1 {
				_, _, err = c.Decode(t.Context(), "t", []byte(first))
			}
			if err != nil {
				t.Fatal(err)
			}
			_, v, err := c.Decode(t.Context(), "t", data)
			results[i] = fmt.Sprintf("%T %v", v, err)
			if list, ok := v.([]any); ok {
				results[i] += fmt.Sprint(list)
			}
		}
		if results[0] != results[1] {
			t.Errorf("%s: alone %s, after another %s", data, results[0], results[1])
		}
	})
}
