package reassign

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/placement"
)

// StateMoving is the state of a partition whose move has not ended, or that has yet to leave a draining node.
const StateMoving = "moving"

// Verify returns StateMoving or the state of [NewPartition]. It overlooks a move of the balancer while the partition is sound
// without it, because there may always be one.
func (s *State) Verify(p kadm.PartitionDetail) string {
	if s.Balancer.On() && slices.ContainsFunc(p.Replicas, s.Balancer.Draining) {
		return StateMoving
	}

	if move, own := s.Balancer.Move(p.Topic, p.Partition); own {
		lags := func(id int32) bool { return !slices.Contains(p.ISR, id) && !slices.Contains(move.Adding, id) }
		if p.Leader < 0 || slices.ContainsFunc(p.Replicas, lags) || slices.ContainsFunc(move.Removing, s.Balancer.Draining) {
			return StateMoving
		}
		return StateOK
	}

	if slices.ContainsFunc(s.Moving, func(mv placement.Move) bool { return mv.Topic == p.Topic && mv.ID == p.Partition }) {
		return StateMoving
	}
	return NewPartition(p).State
}

// ClientsMove reports whether a move runs that is not the balancer's. Only such a move needs the limits that Throttle sets.
func (s *State) ClientsMove() bool {
	return slices.ContainsFunc(s.Moving, func(mv placement.Move) bool {
		_, own := s.Balancer.Move(mv.Topic, mv.ID)
		return !own
	})
}

// UnthrottleAll is Unthrottle for all topics, and all brokers that are up.
func (s *State) UnthrottleAll(ctx context.Context, cl *client.Client) (count int, err error) {
	return Unthrottle(ctx, cl, slices.Sorted(maps.Keys(s.Addrs)), s.Topics.Names())
}
