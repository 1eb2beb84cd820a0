package share

import (
	"testing"

	"github.com/klamm/klamm/internal/testing/race"
)

// bugs are mistakes that tests switch on, to check that the driver finds them. They change what goes into a share partition, or
// when it is told that something has happened.
type bugs struct {
	endless   bool // locks do not expire
	anybody   bool // members may acknowledge what others hold
	hasty     bool // a member hears that its acknowledgement counts although the write has failed
	uncounted bool // deliveries from before a failover do not count
	ahead     bool // a new leader begins one record too late
	unordered bool // klamm.share.ordering=key is ignored
	greedy    bool // key_strict counts as key
	impatient bool // a new leader forgets the delays

	fixed       bool // locks are never extended
	trusting    bool // a frozen worker counts as living
	unbounded   bool // the max run is ignored
	forgiving   bool // any acknowledgement starts the max run again
	sessionless bool // leases outlast their session
	anonymous   bool // a leader that hands over does not store the holders
	counting    bool // a delivery that a handover ends is an attempt
	restarting  bool // due times are not stored
}

func TestTheDriverCatchesMutants(t *testing.T) {
	if race.Enabled {
		t.Skip("machines have no goroutines to race")
	}
	for name, b := range map[string]bugs{
		"locks do not expire":                           {endless: true},
		"members may acknowledge what others hold":      {anybody: true},
		"an acknowledgement counts before it is stored": {hasty: true},
		"a new leader does not know earlier deliveries": {uncounted: true},
		"a new leader begins one record too late":       {ahead: true},
		"records of a key are delivered out of order":   {unordered: true},
		"a member gets two records of a key":            {greedy: true},
		"a failover ends all delays":                    {impatient: true},
		"a living worker loses its jobs":                {fixed: true},
		"a frozen worker keeps its jobs":                {trusting: true},
		"a job runs for longer than the max run":        {unbounded: true},
		"a worker keeps a job that it has dropped":      {forgiving: true},
		"a worker keeps the jobs of an earlier session": {sessionless: true},
		"a handover gives running jobs to others":       {anonymous: true},
		"a handover costs an attempt":                   {counting: true},
		"a delay begins again with each leader":         {restarting: true},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(500) {
				d := newDriver(seed)
				d.bugs = b
				if d.run(); d.err != nil {
					t.Logf("caught with seed %d after %d steps: %v", seed, len(d.steps), d.err)
					return
				}
			}
			t.Error("not caught with 500 seeds")
		})
	}
}
