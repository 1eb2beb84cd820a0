package health

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// countHiddenTopics returns how many topics the metadata leaves out because the user may not describe them. Brokers list the
// logs of all topics to a user who may describe the cluster. For other users the number is not known, and the checks of
// the log directories say that a right is missing.
func (s *Cluster) countHiddenTopics(ctx context.Context, cl *client.Client) int {
	if !s.quorum.known { // brokers that use ZooKeeper may keep the logs of deleted topics for good
		return 0
	}

	ctx, cancel := context.WithTimeout(ctx, Patience)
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

// withHiddenTopics makes the checks of partitions unknown that have found nothing wrong, if some topics are hidden.
func (checks Report) withHiddenTopics(hidden int) Report {
	if hidden == 0 {
		return checks
	}

	return client.Map(checks, func(r Result) Result {
		if r.Status != statusOK || !slices.Contains([]string{Offline, UnderReplicated, UnderMinISR, SingleCopies}, r.Check) {
			return r
		}

		detail := fmt.Sprintf("%s, without %s that this user may not describe", r.Detail, humanize.Count(hidden, "topic"))
		return Incomplete(r.Check, detail, "run the check as a user who may describe all topics")
	})
}
