package health

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// Finding is the result of a check, with its cause.
type Finding struct {
	Result
	// Cause is the name of another check whose failure explains all of this one's, or empty.
	Cause string `json:"cause,omitempty"`
	// Holds says that a rolling restart waits while the check fails.
	Holds bool `json:"holds_up_restart"`
}

// findings traces the failures in a report back to the nodes that are down. A check that has also found something else
// gets no cause, because starting those nodes would not mend it.
func (s *Cluster) findings(report Report, versions map[int32]Version, minISR map[string]int) []Finding {
	down := s.Down()
	for id, v := range versions {
		if v.Err != nil {
			down = append(down, id)
		}
	}

	isUp := func(id int32) bool { return !slices.Contains(down, id) }
	areDown := func(ids []int32) bool { return len(ids) > 0 && !slices.ContainsFunc(ids, isUp) }
	waitForDown := func(list []kadm.PartitionDetail) bool {
		return !slices.ContainsFunc(list, func(p kadm.PartitionDetail) bool { return !areDown(s.awaited(p)) })
	}

	offline, few, thin := s.troubled(minISR)
	explained := map[string]bool{
		MetadataQuorum:  len(s.quorum.replaced) == 0 && areDown(s.quorum.silent(s.Fenced())),
		Offline:         waitForDown(offline),
		UnderMinISR:     waitForDown(few),
		UnderReplicated: waitForDown(thin),
		Leaders:         len(down) > 0,
		Balancer:        s.balancer != nil && s.balancer.State != balancing.Stalled && s.balancer.HasStranded(),
	}

	// A broker that is down cannot report its disks.
	onlyDown := areDown(slices.Collect(maps.Keys(s.withoutDirs)))

	causeOf := func(r Result) string {
		switch {
		case r.IsUnknown() && onlyDown && (r.Check == LogDirectories || r.Check == DiskSpace):
			return Brokers
		case !r.isProblem():
			return ""
		case r.Check == MetadataQuorum && s.Controller < 0:
			return Controller
		case explained[r.Check]:
			return Brokers
		case s.followsFromSlowDisks(r.Check, thin):
			return SlowDisks
		}
		return ""
	}

	return client.Map(report, func(r Result) Finding { return Finding{Result: r, Cause: causeOf(r), Holds: r.HoldsUpRestart()} })
}

// awaited returns the replicas that a partition waits for: those that could lead it, or else those out of sync.
func (s *Cluster) awaited(p kadm.PartitionDetail) []int32 {
	if p.Leader < 0 && len(p.ISR) > 0 {
		return p.ISR
	}

	return s.outOfSync(p)
}

// partitions returns all partitions, with users' topics first, because a check names only a few.
func (s *Cluster) partitions() []kadm.PartitionDetail {
	var users, internal []kadm.PartitionDetail
	for _, p := range topics.All(s.Topics) {
		if strings.HasPrefix(p.Topic, "__") || topics.OfService(p.Topic) {
			internal = append(internal, p)
		} else {
			users = append(users, p)
		}
	}

	return append(users, internal...)
}
