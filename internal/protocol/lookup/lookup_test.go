package lookup

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestQueriesBeyondTheLimitsAreRefused(t *testing.T) {
	for name, query := range map[string]string{
		"many partitions":   `{"partitions":[{}` + strings.Repeat(`,{}`, MaxPartitions) + `]}`,
		"many empty forms":  `{"keys":[[{}` + strings.Repeat(`,{}`, 300_000) + `]]}`,
		"a negative offset": `{"partitions":[{"before":-2}]}`,
		"not JSON":          `{"keys":[[{"bytes":"secret!"}]]}`,
	} {
		if _, err := ParseQuery([]byte(query)); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheLargestQueryOfAClientIsAccepted(t *testing.T) {
	forms := make([]Form, tagged.MaxQueryBytes/len(`{"bytes":""},`))
	for i := range forms {
		forms[i].Bytes = []byte{}
	}

	encoded, _ := json.Marshal(Query{Keys: [][]Form{forms}, Partitions: make([]Range, MaxPartitions)})
	if _, err := ParseQuery(encoded); err != nil {
		t.Error(err)
	}
}

func FuzzQuery(f *testing.F) {
	mutate.Add(f, 200, []byte(`{"topic":"t","keys":[[{"bytes":"YQ==","with":"h"},{"bytes":""}]],"partitions":[{"from":1,"before":-1}]}`))

	f.Fuzz(func(t *testing.T, encoded []byte) {
		q, err := ParseQuery(encoded)
		if err != nil {
			return
		}

		m := NewMatcher(q.Keys)
		for _, forms := range q.Keys {
			for _, form := range forms {
				if !m.MayMatch(append([]byte{}, form.Bytes...)) || m.MayMatch(nil) {
					t.Errorf("the form %q does not match its own bytes alone", form.Bytes)
				}
			}
		}
	})
}
