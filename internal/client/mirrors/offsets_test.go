package mirrors

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzOffsetsAreFoundAndStoredAgain(f *testing.F) {
	mutate.Add(f, 300, []byte(`{"orders":{"0":5,"10":7,"2":0},"b":{"1":9}}`))

	f.Fuzz(func(t *testing.T, text []byte) {
		var all, again Offsets
		if json.Unmarshal(text, &all) != nil {
			return
		}

		for _, o := range all {
			if !all.Has(o) {
				t.Fatalf("%v is not found in %v", o, all)
			}
		}

		stored, err := json.Marshal(all)
		if err != nil || json.Unmarshal(stored, &again) != nil || !slices.Equal(again, all) {
			t.Fatalf("%v came back as %v: %v", all, again, err)
		}
	})
}
