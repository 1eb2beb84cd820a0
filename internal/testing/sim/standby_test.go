//go:build synctests

package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// TestStandbysTakeOverExactly runs pairs of clusters that fail over to each other. Each pair lasts twice as long as -each, and
// counts ten times as much towards -simtime.
func TestStandbysTakeOverExactly(t *testing.T) {
	runPairs(t, int64((*simtime+10**eachTime-1)/(10**eachTime)), func(t *testing.T, seed uint64) map[string]int {
		s := newStandbyRun(seed)
		s.old.c.Between, s.home.c.Between = lateMarkers(), lateMarkers()
		return reportPair(t, s.mirrorRun, "StandbysTakeOver", s.run)
	})
}

// lateMarkers delays markers, so that many cuts have a commit that is decided, and that only some partitions know of.
func lateMarkers() *mutant {
	return &mutant{key: kmsg.WriteTxnMarkers.Int16(), request: func(wire.Message) wire.Message {
		time.Sleep(time.Duration(rand.IntN(300)) * time.Millisecond)
		return nil
	}}
}

// TestTheSimulatorCatchesMutantsOfStandbys fails over without the common cut.
func TestTheSimulatorCatchesMutantsOfStandbys(t *testing.T) {
	catch(t, []string{"not-exact"}, func(seed uint64) []string {
		s := newStandbyRun(seed)
		s.steady, s.instances, s.failover = true, 1, mirrors.PlainFailover
		s.old.faults, s.home.faults = []fault{slow}, []fault{slow}
		return s.run(10 * time.Second)
	})
}
