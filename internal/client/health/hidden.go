package health

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// countHiddenTopics returns how many topics the metadata leaves out because the user may not describe them. Brokers list the
// logs of all topics to a user who may describe the cluster. For other users it returns 0.
func (s *Cluster) countHiddenTopics(ctx context.Context, cl *client.Client) int {
	if !s.quorum.known { // brokers that use ZooKeeper may keep the logs of deleted topics for good
		return 0
	}

	ctx, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	hidden := topicsWithLogs(ctx, cl)
	maps.DeleteFunc(hidden, func(name string, _ bool) bool { return s.Topics.Has(name) })
	if len(hidden) == 0 {
		return 0
	}

	// A topic that was just created is in newer metadata, and one that was just deleted soon has no logs. Asking for the topics
	// by name would be exact, but would put a refusal into the audit log at every check.
	later, err := cl.CurrentMetadata(ctx)
	if err != nil {
		return 0
	}
	remaining := topicsWithLogs(ctx, cl)
	maps.DeleteFunc(hidden, func(name string, _ bool) bool { return later.Topics.Has(name) || !remaining[name] })

	return len(hidden)
}

func topicsWithLogs(ctx context.Context, cl *client.Client) map[string]bool {
	names := map[string]bool{}
	for _, dirs := range LogDirs(ctx, cl) {
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) { names[p.Topic] = true })
	}

	return names
}

// withHiddenTopics makes the checks of partitions unknown that have found nothing wrong, if some topics are or may be hidden.
func (s *Cluster) withHiddenTopics(checks Report, hidden int) Report {
	gap := fmt.Sprintf("without %s that this user may not describe", humanize.Count(hidden, "topic"))
	try := "run the check as a user who may describe all topics"

	switch {
	case s.isRefused():
		gap = "among the topics that this user may describe"
		try = "run the check as a user who may describe the cluster and all topics"
	case hidden == 0:
		return checks
	}

	ofPartitions := []string{Offline, UnderReplicated, UnderMinISR, SingleCopies, Leaders}
	return client.Map(checks, func(r Result) Result {
		if r.Status != statusOK || !slices.Contains(ofPartitions, r.Check) {
			return r
		}
		return Incomplete(r.Check, r.Detail+", "+gap, try)
	})
}

// isRefused reports whether the user may not describe the cluster. She then cannot find out whether topics are hidden from her.
func (s *Cluster) isRefused() bool {
	isRefusal := func(err error) bool { return errors.Is(err, kerr.ClusterAuthorizationFailed) }
	return s.quorum.refusal != nil || slices.ContainsFunc(slices.Collect(maps.Values(s.withoutDirs)), isRefusal)
}
