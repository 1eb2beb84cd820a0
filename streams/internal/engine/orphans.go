package engine

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// findOrphans notes the ends of the repartition topics if the group has no offsets. A transaction writes both, so a committed
// record below those ends shows that the offsets are lost, even if no state is left to show it. If the brokers do not answer, it
// notes nothing.
func (in *Instance) findOrphans(ctx context.Context) {
	topics := in.o.Topology.RepartitionTopics()
	in.orphans = nil
	if len(topics) == 0 || in.o.AtLeastOnce {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// First the ends, because another instance may be making the first commit.
	ends, err := kadm.NewClient(in.admin).ListCommittedOffsets(ctx, topics...)
	if err != nil {
		return
	}
	if committed, err := in.fetchOffsets(kadm.RequireStable(ctx)); err == nil && len(committed) == 0 {
		in.orphans = ends
	}
}

// checkOrphans warns if the first records that an input has fetched are from a run whose offsets are lost.
func (s *session) checkOrphans(sl *slot, in *input, records []*kgo.Record) {
	if len(records) == 0 || in.hasFetched {
		return
	}

	in.hasFetched = true
	if end, ok := s.in.orphans.Lookup(in.Topic, sl.id.Partition); ok && records[0].Offset < end.Offset {
		s.warn("streams_offsets_missing",
			"a repartition topic has records of an earlier run whose offsets have expired or were deleted, so they may count "+
				"twice. To start over, run: klamm streams reset "+s.env.Topology.ApplicationID,
			"topic", in.Topic)
	}
}
