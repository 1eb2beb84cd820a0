package reassign

import (
	"fmt"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/placement"
)

// OpenBrokers returns how many brokers take new replicas.
func (s *State) OpenBrokers() (n int) {
	for _, b := range s.Brokers {
		if b.Open() {
			n++
		}
	}

	return n
}

// Complete checks a plan in which the planner has chosen the brokers, and chooses the leaders. stuck are the partitions for which
// it has found no broker.
func (s *State) Complete(plan *placement.Plan, stuck []placement.Partition) error {
	if len(stuck) > 0 {
		return &failure.Error{
			Code:  failure.CodeRefused,
			Class: failure.CodeInput,
			What:  "there are too few brokers",
			Why: fmt.Sprintf("%s has no other broker to go to; %s can take replicas",
				stuck[0], humanize.Count(s.OpenBrokers(), "broker")),
			Try: "fewer replicas with -r, or klamm node list",
		}
	}
	if err := CheckRoom(plan); err != nil {
		return err
	}

	plan.LeadMoved()
	return nil
}
