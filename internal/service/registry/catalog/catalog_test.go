package catalog

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/testing/mutate"
)

func apply(t testing.TB, c *Catalog, records []statelog.Record) {
	t.Helper()
	for _, r := range records {
		if err := c.Apply(r.Key, r.Value); err != nil {
			t.Fatalf("%s %s: %v", r.Key, r.Value, err)
		}
	}
}

// compact keeps the last record of each key, and drops tombstones.
func compact(records []statelog.Record) (kept []statelog.Record) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(records) {
		if !seen[string(r.Key)] && r.Value != nil {
			kept = append(kept, r)
		}
		seen[string(r.Key)] = true
	}
	slices.Reverse(kept)
	return kept
}

func describe(c *Catalog) string {
	var b strings.Builder
	for _, subject := range c.Subjects(AllContexts, IncludeDeleted) {
		for _, v := range c.subjects[subject] {
			fmt.Fprintln(&b, subject, v.Number, v.Deleted, v.Schema.ID, v.Schema.Text, len(c.Referrers(v)))
		}
	}
	settings, _ := json.Marshal([]any{c.configs, c.modes, c.maxIDs, c.Contexts()})
	return b.String() + string(settings)
}

func TestCompactionChangesNothingAndNoIDIsUsedTwice(t *testing.T) {
	subjects := []string{"a", "b", ":.x:a"}
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 0))
		c, texts := New(None), map[schemaID]string{}
		var log []statelog.Record
		for range 100 {
			subject, how := subjects[rng.IntN(len(subjects))], Deletion(rng.IntN(2))
			var records []statelog.Record
			switch rng.IntN(8) {
			case 0:
				_, records, _ = c.DeleteSubject(subject, how)
			case 1, 2:
				_, records, _ = c.DeleteVersion(subject, rng.Int32N(4)+1, how)
			case 3:
				records, _ = c.SetConfig(subject, Config{Level: levels[rng.IntN(2)]})
			case 4:
				records, _ = c.SetMode(subject, ModeChange{Mode: []Mode{ReadWrite, ReadWrite, ReadOnly}[rng.IntN(3)]})
			default:
				q := Request{Definition: Definition{Text: fmt.Sprintf(`{"type":"fixed","name":"F%d","size":1}`, rng.IntN(6))}}
				if rng.IntN(4) == 0 {
					q.Text, q.References = `["null","F0"]`, []Reference{{"F0", "b", Latest}}
				}
				var v *Version
				if v, records, _ = c.Register(t.Context(), subject, q); v != nil {
					id := schemaID{v.Schema.Context, v.Schema.ID}
					if text, used := texts[id]; used && text != v.Schema.Text {
						t.Fatalf("seed %d: id %v was %s, and is %s", seed, id, text, v.Schema.Text)
					}
					texts[id] = v.Schema.Text
				}
			}
			apply(t, c, records)
			if log = append(log, records...); rng.IntN(10) == 0 {
				before := describe(c)
				log = compact(log)
				c.Reset()
				if apply(t, c, log); describe(c) != before {
					t.Fatalf("seed %d: before compaction\n%s\nafter\n%s", seed, before, describe(c))
				}
			}
		}
		for id, s := range c.schemas {
			if _, err := c.Parse(t.Context(), s.Context, s.Definition); err != nil {
				t.Errorf("seed %d: schema %v has lost a reference: %v", seed, id, err)
			}
		}
	}
}

// A subject has two versions. The candidate reusesFirst conflicts only with the first, wider only reads the second, and narrower
// is only read by it.
func TestEachLevelChecksItsDirectionsAndVersions(t *testing.T) {
	type formatCase struct{ first, second, reusesFirst, wider, narrower string }
	record := func(fields string) string { return `{"type":"record","name":"R","fields":[` + fields + `]}` }
	message := func(body string) string { return `syntax = "proto3"; message R { int32 keep = 9; ` + body + ` }` }
	for format, f := range map[schema.Type]formatCase{
		schema.Avro: {
			first:       record(`{"name":"k","type":"long"},{"name":"x","type":"int","default":0}`),
			second:      record(`{"name":"k","type":"long"}`),
			reusesFirst: record(`{"name":"k","type":"long"},{"name":"x","type":"string","default":""}`),
			wider:       record(`{"name":"k","type":"double"}`),
			narrower:    record(`{"name":"k","type":"int"}`),
		},
		schema.Protobuf: {
			first:       message(`int32 x = 1;`) + ` message A {}`,
			second:      message(``) + ` message A {}`,
			reusesFirst: message(`string x = 1;`) + ` message A {}`,
			wider:       message(``) + ` message A {} message B {}`,
			narrower:    message(``),
		},
		schema.JSON: {
			first:       `{"type":"string"}`,
			second:      `{"type":"number"}`,
			reusesFirst: `{"type":"number","title":"N"}`,
			wider:       `{"oneOf":[{"type":"number"},{"type":"boolean"}]}`,
			narrower:    `{"type":"integer"}`,
		},
	} {
		for _, level := range levels {
			c := New(None)
			request := func(text string) Request { return Request{Definition: Definition{Type: format, Text: text}} }
			for _, text := range []string{f.first, f.second} {
				_, records, err := c.Register(t.Context(), "s", request(text))
				if err != nil {
					t.Fatal(format, err)
				}
				apply(t, c, records)
			}
			c.defaultLevel = level
			accepted := map[string][]Level{f.reusesFirst: {None, Backward, Forward, Full}}
			if !level.transitive() {
				accepted[f.wider], accepted[f.narrower] = []Level{None, Backward}, []Level{None, Forward}
			}
			for text, by := range accepted {
				if _, _, err := c.Register(t.Context(), "s", request(text)); (err == nil) != slices.Contains(by, level) {
					t.Errorf("%s %s %s: %v", format, level, text, err)
				}
			}
		}
	}
}

func FuzzApply(f *testing.F) {
	mutate.Add(f, 200, schemaKey("a", 2), []byte(`{"id":2,"references":[{"name":"A","subject":"a","version":2}],"schema":"\"A\"","metadata":{}}`))
	mutate.Add(f, 100, subjectKey(keyConfig, ":.x:"), []byte(`{"compatibilityLevel":"FULL","alias":"a","defaultMetadata":{"tags":{"a":["b"]}}}`))
	mutate.Add(f, 100, subjectKey(keyDeleteSubject, "a"), []byte(`{"version":1}`))
	mutate.Add(f, 100, []byte(`{"keytype":"SCHEMA","subject":"a","version":2,"seq":7}`), []byte(`{"id":2,"schema":"\"int\""}`))
	mutate.Add(f, 100, []byte(`{"keytype":"DELETE_SUBJECT","subject":"a","seq":7}`), []byte(`{}`))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		c := New(FullTransitive)
		q := Request{Definition: Definition{Text: `"int"`}}
		_, records, _ := c.Register(t.Context(), "a", q)
		apply(t, c, records)
		before := describe(c)
		if err := c.ApplyAt(7, key, value); err != nil && describe(c) != before {
			t.Fatalf("a refused record has changed the state: %v", err)
		}
		q.Text = `"long"`
		_, records, _ = c.Register(t.Context(), "a", q)
		apply(t, c, records)
		_, records, _ = c.DeleteSubject("a", Soft)
		apply(t, c, records)
	})
}
