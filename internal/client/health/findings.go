package health

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
)

// Finding is the result of a check, with its cause.
type Finding struct {
	Result
	// Cause is the name of another check whose failure explains all of this one's, or empty.
	Cause string `json:"cause,omitempty"`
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
		"quorum":                      len(s.quorum.replaced) == 0 && areDown(s.quorum.silent(s.Fenced())),
		"offline_partitions":          waitForDown(offline),
		"under_min_isr_partitions":    waitForDown(few),
		"under_replicated_partitions": waitForDown(thin),
		"leaders":                     len(down) > 0,
	}

	return client.Map(report, func(r Result) Finding {
		switch {
		case r.Status != statusBad && r.Status != StatusWarning:
		case r.Check == "quorum" && s.Controller < 0:
			return Finding{Result: r, Cause: "controller"}
		case explained[r.Check]:
			return Finding{Result: r, Cause: "brokers"}
		case s.followsFromSlowDisks(r.Check, thin):
			return Finding{Result: r, Cause: SlowDisks}
		}
		return Finding{Result: r}
	})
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
