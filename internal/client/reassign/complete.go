package reassign

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/placement"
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
	if err := s.CheckStores(stuck); err != nil {
		return err
	}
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

// CheckStores returns an error if the first of some stuck partitions could go to a broker if that had a store.
func (s *State) CheckStores(stuck []placement.Partition) error {
	if len(stuck) == 0 || !stuck[0].Tiered {
		return nil
	}

	for _, b := range s.Brokers {
		if b.Open() && b.NoStore && !slices.Contains(stuck[0].Replicas, b.ID) {
			return &failure.Error{
				Code:  failure.CodeRefused,
				Class: failure.CodeInput,
				What:  "too few brokers have a store",
				Why:   fmt.Sprintf("%s is tiered, and broker %d has no store", stuck[0], b.ID),
				Try:   "restart it with remote.log.storage.system.enable=true and the rsm.config keys of the others",
			}
		}
	}
	return nil
}
