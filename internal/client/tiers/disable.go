package tiers

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// CheckDisabling returns how many offsets of a topic are not on its leaders' disks, and so may go with its tiering. It fails
// where a controller of this release would refuse, because during an upgrade the controller is the last to know that.
func (s *Status) CheckDisabling(topic kadm.TopicDetail) (offsets int64, f *failure.Error) {
	t := s.Topic(topic.Topic)
	if t == nil {
		return 0, nil
	}

	replicated := false
	for _, p := range topic.Partitions {
		replicated = replicated || len(p.Replicas) > 1
	}
	for _, b := range s.Brokers {
		if replicated && b.Store != "" && b.level < tiering.StoreLevel {
			return 0, &failure.Error{
				Code: failure.CodeRefused,
				What: "could not turn tiering off in topic " + t.Name,
				Why:  fmt.Sprintf("broker %d runs release 0.5, which can then lose records at the next election", b.ID),
				Try:  "upgrade all nodes first",
			}
		}
	}

	for _, p := range t.Partitions {
		offsets += max(0, p.LocalStart-p.Start)
	}
	return offsets, nil
}
