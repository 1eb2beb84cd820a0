package scheduler

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/delay"
	jobqueue "github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// turn is a schedule that has to be appended again.
type turn struct {
	recurring.Schedule
	place
	// run is the time of the job to send with that, or 0.
	run int64
}

// records returns what replaces the schedule's record m in a delay topic.
func (t turn) records(topic delay.Topic, m message) (all []*kgo.Record) {
	named := func(expression string) []kgo.RecordHeader {
		return []kgo.RecordHeader{textHeader(recurring.HeaderName, t.Name), textHeader(delay.HeaderDeliverAt, expression)}
	}

	// The replaced records may have another key. If the new key is erased, they must not count again.
	if t.From < t.Offset {
		all = append(all, &kgo.Record{Topic: topic.Name, Partition: recurring.Partition, Headers: named(recurring.Never)})
	}

	progress := t.Progress
	if t.run != 0 {
		progress = recurring.Progress{After: t.run, Last: t.run}
	}

	r := jobOf(topic, m)
	r.Headers = append(r.Headers, named(t.Cron)...)
	r.Headers = append(r.Headers,
		textHeader(recurring.HeaderZone, t.Zone), textHeader(recurring.HeaderProgress, progress.String()))
	return append(all, r)
}

// job returns the job of the turn's run. It goes to the delay topic, from where it is delivered like any other that is due.
// So a queue that refuses it, or that a standby has not copied yet, does not lose it.
func (t turn) job(topic delay.Topic, m message) *kgo.Record {
	r := jobOf(topic, m)
	if r.Key != nil {
		r.Partition = produce.ByKey(r, topic.Partitions)
	}

	r.Headers = append(r.Headers,
		textHeader(recurring.HeaderName, t.Name),
		textHeader(jobqueue.HeaderID, recurring.JobID(topic.Target, t.Name, time.UnixMilli(t.run))),
		timeHeader(jobqueue.DueHeader(topic.Target), t.run))
	return r
}

// jobOf returns the part of a schedule's record that each of its jobs gets.
func jobOf(topic delay.Topic, m message) *kgo.Record {
	due, origin := jobqueue.DueHeader(topic.Target), jobqueue.OriginHeader(topic.Target)
	headers := slices.DeleteFunc(slices.Clone(m.headers), func(h kgo.RecordHeader) bool {
		return recurring.IsHeader(h.Key) || h.Key == due || h.Key == origin
	})

	return &kgo.Record{Topic: topic.Name, Partition: recurring.Partition, Key: m.recordKey, Value: m.value, Headers: headers}
}

func textHeader(key, value string) kgo.RecordHeader {
	return kgo.RecordHeader{Key: key, Value: []byte(value)}
}

func scheduleError(name string, err error) error { return fmt.Errorf("schedule %s: %w", name, err) }
