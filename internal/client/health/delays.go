package health

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// DelayTopics is the name of the check that each delay topic has a scheduler and a target.
const DelayTopics = "delay_topics"

// checkDelayTopics returns nothing if there are no delay topics, or if the brokers do not say; other checks report that.
func (s *Cluster) checkDelayTopics(ctx context.Context, cl *client.Client) []Result {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()

	topics, _ := delays.Among(ctx, cl, s.Topics)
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
	served, err := delays.Served(ctx, cl, topic.Name)
	partitions := int32(len(s.Topics[topic.Target].Partitions))
	addPartitions := func(name string, count int32) string { return fmt.Sprintf("klamm topic alter %s -p %d", name, count) }

	switch {
	case err != nil:
		return Result{DelayTopics, statusUnknown, fmt.Sprintf("group %s: %s", delay.Group(topic.Name), ErrorText(err)), ""}
	case !served:
		detail := fmt.Sprintf("no scheduler serves %s, so its records are not delivered", topic.Name)
		return Result{DelayTopics, statusBad, detail, "add scheduler to klamm.services, or run klamm scheduler serve"}
	case partitions == 0:
		detail := fmt.Sprintf("%s, the target of %s, does not exist", topic.Target, topic.Name)
		return Result{DelayTopics, statusBad, detail, fmt.Sprintf("klamm topic create %s -p %d", topic.Target, topic.Partitions)}
	case partitions < topic.Partitions:
		detail := fmt.Sprintf("%s has fewer partitions than its delay topic %s", topic.Target, topic.Name)
		return Result{DelayTopics, statusBad, detail, addPartitions(topic.Target, topic.Partitions)}
	case partitions > topic.Partitions:
		detail := fmt.Sprintf("%s has more partitions than its delay topic %s, so a key may go to two", topic.Target, topic.Name)
		return Result{DelayTopics, StatusWarning, detail, addPartitions(topic.Name, partitions)}
	}

	return Result{Check: DelayTopics, Status: statusOK}
}
