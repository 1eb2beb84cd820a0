package admin

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/lag"
)

// surveyTimeout limits how long a scrape waits for a survey. Prometheus gives up after ten seconds by default.
const surveyTimeout = 8 * time.Second

// groupTable has the series of the groups that this broker coordinates. A value that is unknown has no series.
type groupTable struct {
	offsets func() int // how many are committed; it needs no survey, which would copy them all
	survey  func(context.Context) (*lag.Groups, error)
}

// The families of groupTable.
var (
	groupMembers = gaugeFamily("kafka_consumergroup_members", "Members of the group.")
	groupOffset  = gaugeFamily("kafka_consumergroup_current_offset", "Offset that the group committed for the partition.")
	groupRecords = gaugeFamily("kafka_consumergroup_lag",
		"Records between the group's committed offset and the partition's high watermark.")
	groupSeconds = gaugeFamily("klamm_consumergroup_lag_seconds",
		"Age of the oldest record of the partition that the group has not committed, or 0 if there is none.")
	groupOffsetSum = gaugeFamily("kafka_consumergroup_current_offset_sum",
		"Sum of the offsets that the group committed for the topic's partitions.")
	groupRecordsSum = gaugeFamily("kafka_consumergroup_lag_sum",
		"Records that the group has not committed yet, over the topic's partitions.")
	groupStuck = gaugeFamily("klamm_consumergroup_stuck",
		"1 if a group of any type is stuck in the topic. Otherwise there is no series.")
	groupUnknown = gaugeFamily("klamm_consumergroup_unknown_partitions",
		"Partitions of the topic in which the lag of a group of any type is unknown. Without any, there is no series.")
	groupUncommitted = gaugeFamily("klamm_consumergroup_uncommitted_records",
		"Records in the partitions of the members of a group that has no offset at all. Otherwise there is no series.")
	shareRecords = gaugeFamily("klamm_sharegroup_lag", "Records of the topic that the share group has not finished.")
	shareSeconds = gaugeFamily("klamm_sharegroup_lag_seconds",
		"Age of the oldest record of the topic that the share group has not finished, or 0 if there is none.")
)

func (g *groupTable) few() bool { return g.offsets() <= seriesOnMetrics }

func (g *groupTable) series(s sink) {
	ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
	defer cancel()

	survey, err := g.survey(ctx)
	if err != nil {
		return
	}

	var consumed, shared []groupTopic
	for i := range survey.All {
		of := &survey.All[i]
		id := label(of.ID)
		s.add(groupMembers, &labels{group: id, partition: noPartition}, float64(of.Members))

		for k := range of.Topics {
			t := groupTopic{group: id, name: label(of.Topics[k].Name), Topic: &of.Topics[k]}
			if of.Type == group.Share {
				shared = append(shared, t)
			} else {
				consumed = append(consumed, t)
			}
		}
	}

	addTopics(s, groupOffsetSum, offsetSum, consumed)
	addTopics(s, groupRecordsSum, lagSum, consumed)
	addTopics(s, shareRecords, lagSum, shared)
	addTopics(s, shareSeconds, func(t *lag.Topic) (float64, bool) { return oldestAge(t, survey.At) }, shared)
	addTopics(s, groupStuck, func(t *lag.Topic) (float64, bool) { return 1, t.Verdict == lag.Stuck }, consumed, shared)
	addTopics(s, groupUnknown, unknownPartitions, consumed, shared)
	addTopics(s, groupUncommitted, uncommittedRecords, consumed)

	addPartitions(s, groupOffset, consumed, func(p *lag.Partition) (float64, bool) { return float64(p.Offset), true })
	addPartitions(s, groupRecords, consumed, func(p *lag.Partition) (float64, bool) { return float64(p.Lag), p.Lag >= 0 })
	addPartitions(s, groupSeconds, consumed, func(p *lag.Partition) (float64, bool) {
		age, known := p.Age(survey.At)
		return age.Seconds(), known
	})
}

// groupTopic is a group's state in a topic, with the values of its labels.
type groupTopic struct {
	group, name string
	*lag.Topic
}

func addTopics(s sink, f *family, valueOf func(*lag.Topic) (float64, bool), lists ...[]groupTopic) {
	for _, list := range lists {
		for _, t := range list {
			if value, ok := valueOf(t.Topic); ok {
				s.add(f, &labels{group: t.group, topic: t.name, partition: noPartition}, value)
			}
		}
	}
}

func addPartitions(s sink, f *family, list []groupTopic, valueOf func(*lag.Partition) (float64, bool)) {
	for _, t := range list {
		for i := range t.Partitions {
			if value, ok := valueOf(&t.Partitions[i]); ok {
				s.add(f, &labels{group: t.group, topic: t.name, partition: t.Partitions[i].Index}, value)
			}
		}
	}
}

func offsetSum(t *lag.Topic) (sum float64, ok bool) {
	for i := range t.Partitions {
		sum += float64(t.Partitions[i].Offset)
	}

	return sum, len(t.Partitions) > 0
}

// lagSum has no value if a partition is missing, because an autoscaler would take the rest for the whole.
func lagSum(t *lag.Topic) (float64, bool) {
	records, known := t.Lag()
	return float64(records), known && len(t.Partitions) > 0
}

func uncommittedRecords(t *lag.Topic) (float64, bool) {
	return float64(t.UncommittedRecords), t.UncommittedRecords > 0
}

func oldestAge(t *lag.Topic, now time.Time) (seconds float64, ok bool) {
	for i := range t.Partitions {
		age, known := t.Partitions[i].Age(now)
		if !known && t.Partitions[i].Lag != lag.Undefined {
			return 0, false
		}
		seconds = max(seconds, age.Seconds())
	}

	return seconds, true
}

func unknownPartitions(t *lag.Topic) (count float64, ok bool) {
	for i := range t.Partitions {
		if t.Partitions[i].Lag == lag.Unknown {
			count++
		}
	}

	return count, count > 0
}

// queueTable has the series of the queues that this broker reports on.
type queueTable struct {
	names  func() []string // of all queues
	survey func(context.Context) ([]lag.Queue, error)
}

// queueFamilies are the families of queueTable.
var queueFamilies = []struct {
	*family
	of func(lag.Queue) int64
}{
	{gaugeFamily("klamm_queue_waiting_jobs", "Jobs that need a worker."), func(q lag.Queue) int64 { return q.Waiting }},
	{gaugeFamily("klamm_queue_running_jobs", "Jobs that workers have."), func(q lag.Queue) int64 { return q.Running }},
	{gaugeFamily("klamm_queue_dead_jobs", "Jobs that the queue has given up on."), func(q lag.Queue) int64 { return q.Dead }},
	{gaugeFamily("klamm_queue_unserved_jobs",
		"Jobs that wait, if no worker has ever taken one and the oldest is over a minute old. Otherwise 0."),
		func(q lag.Queue) int64 { return q.Unserved }},
	{gaugeFamily("klamm_queue_paused", "1 if the queue is paused, otherwise 0."), func(q lag.Queue) int64 {
		if q.Paused {
			return 1
		}
		return 0
	}},
}

func (q *queueTable) few() bool { return len(q.names()) <= seriesOnMetrics }

func (q *queueTable) series(s sink) {
	ctx, cancel := context.WithTimeout(context.Background(), surveyTimeout)
	defer cancel()

	queues, err := q.survey(ctx)
	if err != nil {
		return
	}

	for _, f := range queueFamilies {
		for _, queue := range queues {
			if jobs := f.of(queue); jobs != lag.Unknown {
				s.add(f.family, &labels{queue: queue.Name, partition: noPartition}, float64(jobs))
			}
		}
	}
}
