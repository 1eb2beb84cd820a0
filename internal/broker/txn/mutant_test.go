package txn

import (
	"testing"

	"github.com/klamm/klamm/internal/testing/race"
)

// bugs are mistakes that tests switch on, to check that the driver finds them. They change what goes into the machine or comes out,
// or how partitions treat it.
type bugs struct {
	unlisted    bool // the transaction does not have the partitions of its records
	markedOnce  bool // a marker that could not be written is not written again
	lateMarkers bool // partitions take markers with an old epoch
	hasty       bool // a producer hears of the outcome before it is in the log
	endless     bool // transactions do not time out
}

func TestTheDriverCatchesMutants(t *testing.T) {
	if race.Enabled {
		t.Skip("machines have no goroutines to race")
	}
	for name, b := range map[string]bugs{
		"partitions are not added to the transaction":             {unlisted: true},
		"a marker that could not be written is not written again": {markedOnce: true},
		"a marker that arrives late ends the next transaction":    {lateMarkers: true},
		"the outcome is known before it is in the log":            {hasty: true},
		"transactions do not time out":                            {endless: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(100) {
				w := newWorld(t, seed)
				w.bugs = b
				if err := w.run(); err != nil {
					t.Logf("caught with seed %d: %v", seed, err)
					return
				}
			}
			t.Error("not caught with 100 seeds")
		})
	}
}
