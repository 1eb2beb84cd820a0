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
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// DelayTopics is the name of the check that each delay topic has a scheduler and a target.
const DelayTopics = "delay_topics"

// checkDelayTopics returns nothing if there are no writable delay topics.
func (s *Cluster) checkDelayTopics(ctx context.Context, cl *client.Client, read func() reported) []Result {
	listing, cancel := context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	topics, err := delays.Among(listing, cl, s.Topics)
	if err != nil {
		return []Result{Unknown(DelayTopics, "they cannot be listed", err)}
	}

	topics = slices.DeleteFunc(topics, func(t delay.Topic) bool { return isMirror(listing, cl, t.Name, t.Target) })
	if len(topics) == 0 {
		return nil
	}

	jobs := read().jobs(reports.Delay)
	worst := Result{DelayTopics, statusOK, humanize.Count(len(topics), "topic") + " with a scheduler", ""}

	ctx, cancel = context.WithTimeout(ctx, BrokerTimeout)
	defer cancel()

	for _, topic := range topics {
		own := slices.DeleteFunc(slices.Clone(jobs), func(job reports.Job) bool { return job.Name != topic.Name })
		switch result := s.checkDelayTopic(ctx, cl, topic, own); {
		case result.Status == statusBad:
			return []Result{result}
		case result.Status != statusOK:
			worst = result
		}
	}
	if worst.Try == allowReports {
		worst = read().unreported(worst.Detail).result(DelayTopics)
	}

	return []Result{worst}
}

// checkDelayTopic takes what each scheduler reports on the topic.
func (s *Cluster) checkDelayTopic(ctx context.Context, cl *client.Client, topic delay.Topic, jobs []reports.Job) Result {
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

	stall, unknown := findStall(topic.Name, schedulers, jobs)
	retrying := slices.IndexFunc(jobs, func(job reports.Job) bool { return job.State == reports.Retrying })
	switch {
	case stall > 0:
		detail := fmt.Sprintf("a record of %s has been due for %s", topic.Name, humanize.Duration(stall))
		return Result{DelayTopics, statusBad, detail, delays.FindStall}
	case retrying >= 0: // a record that its target refuses is never late, because each attempt makes it due anew
		detail := fmt.Sprintf("a scheduler of %s %s", topic.Name, jobs[retrying].Cause)
		return Result{DelayTopics, statusBad, detail, delays.FindStall}
	case partitions > topic.Partitions:
		detail := fmt.Sprintf("%s has more partitions than its delay topic %s, so a key may go to two", topic.Target, topic.Name)
		return Result{DelayTopics, StatusWarning, detail, addPartitions(topic.Name, partitions)}
	case unknown != nil:
		return unknown.result(DelayTopics)
	}

	return Result{Check: DelayTopics, Status: statusOK}
}

// findStall returns how late the records of a delay topic are, or 0 if they are on time. A scheduler beside a node needs no
// report, because a stall makes it unhealthy, and the node says that.
func findStall(topic string, schedulers []kadm.DescribedGroupMember, jobs []reports.Job) (time.Duration, *gap) {
	for _, job := range jobs {
		if job.State == reports.Failed {
			return (time.Duration(job.LagMs) * time.Millisecond).Round(time.Second), nil
		}
	}
	if i := slices.IndexFunc(jobs, func(job reports.Job) bool { return job.State == reports.Unknown }); i >= 0 {
		return 0, unreadable(jobs[i])
	}

	alone := func(m kadm.DescribedGroupMember) bool { return !strings.HasPrefix(m.ClientID, delay.NodeClientPrefix) }
	if len(jobs) >= len(schedulers) || !slices.ContainsFunc(schedulers, alone) {
		return 0, nil
	}

	return 0, &gap{what: "a scheduler does not report on " + topic + ", so late records would not show", try: allowReports}
}
