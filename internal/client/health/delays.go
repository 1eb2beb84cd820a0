package health

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// DelayTopics is the name of the check that each delay topic has a scheduler and a target.
const DelayTopics = "delay_topics"

// checkDelayTopics returns nothing if there are no writable delay topics, or if the brokers do not say; other checks report that.
func (s *Cluster) checkDelayTopics(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	topics, _ := delays.Among(ctx, cl, s.Topics)
	topics = slices.DeleteFunc(topics, func(t delay.Topic) bool { return isMirror(ctx, cl, t.Name, t.Target) })
	if len(topics) == 0 {
		return nil
	}

	worst := Result{DelayTopics, statusOK, humanize.Count(len(topics), "topic") + " with a scheduler", ""}
	for _, topic := range topics {
		switch result := s.checkDelayTopic(ctx, cl, topic); {
		case result.Status == statusBad:
			return []Result{result}
		case result.Status != statusOK:
			worst = result
		}
	}

	return []Result{worst}
}

func (s *Cluster) checkDelayTopic(ctx context.Context, cl *client.Client, topic delay.Topic) Result {
	schedulers, err := delays.Schedulers(ctx, cl, topic.Name)
	partitions := int32(len(s.Topics[topic.Target].Partitions))
	addPartitions := func(name string, count int32) string { return fmt.Sprintf("klamm topic alter %s -p %d", name, count) }

	switch {
	case err != nil:
		return Result{DelayTopics, statusUnknown, fmt.Sprintf("group %s: %s", delay.Group(topic.Name), ErrorText(err)), ""}
	case len(schedulers) == 0:
		detail := fmt.Sprintf("no scheduler serves %s, so its records are not delivered", topic.Name)
		return Result{DelayTopics, statusBad, detail, delays.StartScheduler}
	case partitions == 0:
		detail := fmt.Sprintf("%s, the target of %s, does not exist", topic.Target, topic.Name)
		return Result{DelayTopics, statusBad, detail, fmt.Sprintf("klamm topic create %s -p %d", topic.Target, topic.Partitions)}
	case partitions < topic.Partitions:
		detail := fmt.Sprintf("%s has fewer partitions than its delay topic %s", topic.Target, topic.Name)
		return Result{DelayTopics, statusBad, detail, addPartitions(topic.Target, topic.Partitions)}
	}

	if stall := findStall(ctx, cl, topic.Name, schedulers); stall > 0 {
		detail := fmt.Sprintf("a record of %s has been due for %s", topic.Name, humanize.Duration(stall))
		return Result{DelayTopics, statusBad, detail, delays.FindStall}
	}
	if partitions > topic.Partitions {
		detail := fmt.Sprintf("%s has more partitions than its delay topic %s, so a key may go to two", topic.Target, topic.Name)
		return Result{DelayTopics, StatusWarning, detail, addPartitions(topic.Name, partitions)}
	}

	return Result{Check: DelayTopics, Status: statusOK}
}

// findStall returns how late the records of a delay topic are, or 0 if they are on time or cannot be read. It reads
// nothing if all schedulers run beside nodes, which report their health.
func findStall(ctx context.Context, cl *client.Client, topic string, schedulers []kadm.DescribedGroupMember) time.Duration {
	alone := func(m kadm.DescribedGroupMember) bool { return !strings.HasPrefix(m.ClientID, delay.NodeClientPrefix) }
	if !slices.ContainsFunc(schedulers, alone) {
		return 0
	}

	pending, err := delays.Sample(ctx, cl, topic)
	if err != nil {
		return 0
	}

	return pending.Stall()
}
