package balancer

import (
	"slices"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// shortageNames is how many partitions a shortage names.
const shortageNames = 3

// shortage returns the partitions that have fewer replicas than they should, or nil. A replica counts once it is copied. A
// partition that is on every node lacks nothing, because no more can be asked of a small cluster.
func (v *view) shortage(situation *controller.Situation) *balancing.Shortage {
	var s balancing.Shortage
	for i := range v.parts {
		part := &v.parts[i]
		has := len(part.Replicas) + len(part.Removing) - len(part.Adding)
		if has >= min(part.Wanted, len(v.brokers)) {
			continue
		}

		s.Partitions++
		if len(s.First) < shortageNames {
			s.First = append(s.First, part.String())
		}
		if has > 1 && has <= part.MinISR {
			s.Fragile++
		}

		takes := func(b placement.Broker) bool {
			return !b.Fenced && !situation.Closed(b.ID) && !(part.Tiered && b.NoStore) && !slices.Contains(part.Replicas, b.ID)
		}
		s.Placeable = s.Placeable || len(part.Replicas) > has || slices.ContainsFunc(v.brokers, takes)
	}

	if s.Partitions == 0 {
		return nil
	}
	return &s
}
