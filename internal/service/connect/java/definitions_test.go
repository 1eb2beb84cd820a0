package java

import (
	"maps"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// Java's workers act on each record, so every state on the way has to be safe.
func TestTheCopyFollowsWithoutRunningWhatNobodyWants(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	copies := store.NewConfigs(nil, func() {})
	apply := func(records ...store.Record) store.Connector {
		for _, r := range records {
			if err := copies.Apply(r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
		return copies.Snapshot()["c"]
	}

	for step := range 2000 {
		wanted := store.Connector{
			Name:    "c",
			Config:  map[string]string{"version": strconv.Itoa(rng.IntN(2))},
			Target:  []store.Target{store.Started, store.Paused, store.Stopped}[rng.IntN(3)],
			Runtime: store.Runtime{Name: []string{"java", "java", "java", "klamm"}[rng.IntN(4)]},
			Tasks:   make([]map[string]string, rng.IntN(6)/5),
		}

		before := apply()
		for _, r := range differences(wanted, before) {
			now := apply(r)
			runs := func(c store.Connector) bool { return c.Target == store.Started && maps.Equal(c.Config, now.Config) }
			if runs(now) && !runs(before) && !runs(wanted) {
				t.Fatalf("step %d: %s starts %v", step, r.Key, now.Config)
			}
		}

		after := apply()
		switch {
		case !wanted.InJava() || len(wanted.Tasks) > 0:
			if after.Config != nil {
				t.Fatalf("step %d: both kinds of workers have the connector", step)
			}
		case after.Target != wanted.Target || !maps.Equal(after.Config, wanted.Config):
			t.Fatalf("step %d: got %+v, want %+v", step, after, wanted)
		case len(after.Tasks) > 0 && (after.Target == store.Stopped || !maps.Equal(after.Tasks[0], after.Config)):
			t.Fatalf("step %d: outdated tasks remain: %+v", step, after)
		case after.Target == store.Started:
			after = apply(store.TaskRecords("c", []map[string]string{after.Config})...)
		}

		if again := differences(wanted, after); len(again) > 0 {
			t.Fatalf("step %d: %s would be written again", step, again[0].Key)
		}
	}
}
