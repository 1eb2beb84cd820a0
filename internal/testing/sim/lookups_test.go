//go:build synctests

package sim

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// changeLookup changes the JSON in the field of a lookup, if tags have it.
func changeLookup[T any](tags **wire.Tags, change func(*T)) {
	encoded, ok := (*tags).Field(tagged.Lookup)
	var decoded T
	if !ok || json.Unmarshal(encoded, &decoded) != nil {
		return
	}

	change(&decoded)
	encoded, _ = json.Marshal(decoded)
	*tags = wire.OneTag(tagged.Lookup, encoded)
}

// answering returns a mutant that changes each result of a lookup.
func answering(change func(*lookup.Result)) *mutant {
	return &mutant{key: listOffsetsKey, response: func(m wire.Message) {
		changeLookup(&m.(*wire.ListOffsetsResponse).Tags, func(a *lookup.Answer) {
			for i := range a.Results {
				change(&a.Results[i])
			}
		})
	}}
}

// TestTheSimulatorCatchesMutantsOfLookups has leaders that search in the wrong way.
func TestTheSimulatorCatchesMutantsOfLookups(t *testing.T) {
	for name, c := range map[string]struct {
		mutant   *mutant
		isTiered bool
		anomaly  string
	}{
		"a lookup ignores the outcome of transactions": {
			mutant: &mutant{key: listOffsetsKey, request: func(m wire.Message) wire.Message {
				changeLookup(&m.(*wire.ListOffsetsRequest).Tags, func(q *lookup.Query) { q.All = true })
				return nil
			}},
			anomaly: "lookup-uncommitted",
		},
		"the index of a sealed segment lacks keys": {
			mutant: answering(func(r *lookup.Result) {
				r.Batches = slices.DeleteFunc(r.Batches, func(b []byte) bool { return record.Batch(b).BaseOffset() < r.Sealed })
			}),
			anomaly: "lookup-missing",
		},
		"a search that ends at the tier counts as complete": {
			mutant:   answering(func(r *lookup.Result) { r.Scan, r.Reached = false, r.Start }),
			isTiered: true,
			anomaly:  "lookup-missing",
		},
	} {
		t.Run(name, func(t *testing.T) {
			catch(t, []string{c.anomaly}, func(seed uint64) []string {
				r := newRun(seed, true)
				r.faults, r.careful = []fault{kill}, true
				r.transactions, r.rights, r.state = false, nil, nil
				r.lookups, r.c.Between = newLookups(r.load), c.mutant
				if c.isTiered {
					r.tier()
				}
				return r.run(15 * time.Second)
			})
		})
	}
}
