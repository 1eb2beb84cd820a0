package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/features"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// Balancer is the name of the check for the balancer.
const Balancer = "balancer"

// askBalancer sets the balancer's status. It stays nil if the cluster has no balancer, or does not answer.
func (s *Cluster) askBalancer(ctx context.Context, cl *client.Client) {
	if s.Controller < 0 {
		return // another check reports that
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()
	status, err := balancer.Describe(ctx, cl)
	if err != nil || !status.Supported {
		s.balancerErr = err
		return
	}
	s.balancer = status

	// A short move may have ended between the metadata and the status.
	if status.On() && slices.ContainsFunc(s.Topics.Sorted(), s.hasUnderReplicated) {
		if later, err := cl.CurrentMetadata(ctx); err == nil {
			s.laterTopics = later.Topics
		}
	}
}

func (s *Cluster) hasUnderReplicated(t kadm.TopicDetail) bool {
	return slices.ContainsFunc(t.Partitions.Sorted(), s.underReplicated)
}

func (s *Cluster) underReplicated(p kadm.PartitionDetail) bool { return len(s.outOfSync(p)) > 0 }

// outOfSync returns the replicas that are out of sync. One that the balancer is adding does not count, because the
// partition keeps its other replicas until then.
func (s *Cluster) outOfSync(p kadm.PartitionDetail) []int32 {
	if len(p.ISR) >= len(p.Replicas) {
		return nil
	}

	var move balancing.Move
	if s.balancer != nil {
		move, _ = s.balancer.Move(p.Topic, p.Partition)
	}
	later := s.laterTopics[p.Topic].Partitions[p.Partition]
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return slices.Contains(p.ISR, id) || slices.Contains(move.Adding, id) || slices.Contains(later.ISR, id)
	})
}

// checkBalancer reports a stall, and otherwise says what the balancer does. A single node has the check only if it fails.
func (s *Cluster) checkBalancer(now time.Time) []Result {
	if s.balancerErr != nil && len(s.Members) > 1 {
		return []Result{Unknown(Balancer, "the controller has not reported it", s.balancerErr)}
	}
	if s.balancer == nil || len(s.Members) < 2 && s.balancer.State != balancing.Stalled {
		return nil
	}

	result := Result{Check: Balancer, Status: statusOK, Detail: s.balancer.Summary(now)}
	switch {
	case s.balancer.State == balancing.Stalled:
		result.Status = statusBad
		result.Try = s.balancer.Remedy()
	case s.balancer.State == balancing.Unknown:
		result.Status = statusUnknown
	case s.balancer.Paused:
		result.Status = StatusWarning
		result.Try = s.balancer.Remedy()
	case s.balancer.HasStranded():
		result.Status = StatusWarning
		result.Try = "start the nodes that are down, or add a node"
	}
	return []Result{result}
}

// checkShortage reports partitions with fewer replicas than they should have. It returns nothing if there are none.
func (s *Cluster) checkShortage() []Result {
	if s.balancer == nil || s.balancer.Shortage == nil {
		return nil
	}

	short := s.balancer.Shortage
	detail := fmt.Sprintf("%s fewer replicas than wanted: %s",
		humanize.Count(short.Partitions, "partition")+humanize.Pick(short.Partitions, " has", " have"),
		strings.Join(short.First, ", "))
	if short.Fragile > 0 {
		detail += fmt.Sprintf("; one more failure stops writes to %d", short.Fragile)
	}

	result := Result{MissingReplicas, StatusWarning, detail, "klamm cluster balancer --watch, while it adds them"}
	switch {
	case !short.Placeable:
		result.Try = "start or undrain a node, or add one; or klamm node remove, if the cluster stays smaller"
	case s.balancer.Paused:
		result.Try = s.balancer.Remedy()
	}

	// Without a node for the replicas, the operator is shrinking the cluster, and has to be able to stop the drained node.
	if short.Fragile > 0 && short.Placeable {
		result.Status = statusBad
	}
	return []Result{result}
}

// checkFeatures looks for features of Klamm that an upgrade has left off. It returns nothing if there are none.
func checkFeatures(ctx context.Context, cl *client.Client) []Result {
	all, err := features.Describe(ctx, cl)
	if err != nil {
		return []Result{Unknown(FeatureLevels, "no broker has reported them", err)}
	}

	names := features.Unraised(all)
	if len(names) == 0 {
		return nil
	}

	return []Result{{
		Check:  FeatureLevels,
		Status: StatusWarning,
		Detail: fmt.Sprintf("%s can be raised: %s", humanize.Count(len(names), "level"), strings.Join(names, ", ")),
		Try:    "klamm cluster upgrade, once you no longer plan to roll back",
	}}
}

// evenOut returns the command to try when the load is uneven.
func (s *Cluster) evenOut() string {
	if s.balancer != nil && s.balancer.On() && !s.balancer.Paused {
		return "klamm cluster balancer, if it stays like this"
	}
	return "klamm cluster rebalance"
}
