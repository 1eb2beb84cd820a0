package demo

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// groupBilling keeps up; groupAnalytics lags on purpose.
	groupBilling   = "billing"
	groupAnalytics = "analytics"
	// groupReports has no members, so that there is a group to move.
	groupReports = "reports"

	// analysisTime is how long analytics takes for one record of each partition.
	analysisTime = 2 * time.Second
	// maxBacklog is the lag in a partition at which analytics keeps pace, so that retention never deletes its unread records.
	maxBacklog = 1000
)

// commitPastOffsets gives each group offsets, without which it has no lag to show.
func commitPastOffsets(ctx context.Context, adm *kadm.Client) error {
	for _, group := range []struct {
		name   string
		list   func(context.Context, ...string) (kadm.ListedOffsets, error)
		topics []string
	}{
		{groupBilling, adm.ListEndOffsets, []string{topicOrders, topicPayments}},
		{groupAnalytics, adm.ListStartOffsets, []string{topicClicks, topicOrders}},
		// This topic gets no further records. With unread ones, a group without members would count as stuck.
		{groupReports, adm.ListEndOffsets, []string{topicCustomers}},
	} {
		listed, err := group.list(ctx, group.topics...)
		if err != nil {
			return err
		}
		if err := adm.CommitAllOffsets(ctx, group.name, listed.Offsets()); err != nil {
			return err
		}
	}
	return nil
}

// groupsAreRunning reports whether both groups with members are stable, and analytics has committed some progress. Until
// then, its old records make it look stuck.
func groupsAreRunning(ctx context.Context, adm *kadm.Client) (bool, error) {
	groups, err := adm.DescribeGroups(ctx, groupBilling, groupAnalytics)
	if groups[groupBilling].State != "Stable" || groups[groupAnalytics].State != "Stable" {
		return false, err
	}

	advanced := false
	offsets, err := adm.FetchOffsets(ctx, groupAnalytics)
	offsets.Each(func(o kadm.OffsetResponse) { advanced = advanced || o.At > 0 })
	return advanced, err
}

// join returns a member of a group, which commits the records that it marks.
func (d *demo) join(group string, opts ...kgo.Opt) (*kgo.Client, error) {
	return d.client(append(opts,
		kgo.ClientID(group),
		kgo.ConsumerGroup(group),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(500*time.Millisecond),
	)...)
}

// bill runs the member of billing.
func (d *demo) bill(ctx context.Context) {
	cl, err := d.join(groupBilling, kgo.ConsumeTopics(topicOrders, topicPayments))
	if err != nil {
		return
	}
	defer cl.Close()

	for ctx.Err() == nil {
		cl.MarkCommitRecords(cl.PollFetches(ctx).Records()...)
	}
}

// analyze runs the member of analytics. It advances in all partitions together, so it is slow but never stuck.
func (d *demo) analyze(ctx context.Context) {
	b := &backlog{records: map[partition][]*kgo.Record{}}
	cl, err := d.join(groupAnalytics, kgo.ConsumeTopics(topicClicks, topicOrders),
		kgo.OnPartitionsRevoked(b.forget), kgo.OnPartitionsLost(b.forget))
	if err != nil {
		return
	}
	defer cl.Close()

	cl.PollFetches(ctx).EachRecord(b.add)
	for ctx.Err() == nil {
		cl.MarkCommitRecords(b.takeOldest()...)
		_ = cl.CommitMarkedOffsets(ctx) // the next automatic commit retries

		analyzing, cancel := context.WithTimeout(ctx, analysisTime)
		for analyzing.Err() == nil {
			cl.PollFetches(analyzing).EachRecord(b.add)
		}
		cancel()
	}
}

type partition struct {
	topic string
	index int32
}

// backlog holds the records that analytics has fetched but not finished.
type backlog struct {
	mu      sync.Mutex // guards records
	records map[partition][]*kgo.Record
}

// add appends a record. Beyond maxBacklog, the oldest one counts as finished.
func (b *backlog) add(r *kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()

	p := partition{r.Topic, r.Partition}
	b.records[p] = append(b.records[p], r)
	if len(b.records[p]) > maxBacklog {
		b.records[p] = b.records[p][1:]
	}
}

// takeOldest removes the oldest record of each partition, and returns them.
func (b *backlog) takeOldest() (oldest []*kgo.Record) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for p, records := range b.records {
		if len(records) > 0 {
			oldest = append(oldest, records[0])
			b.records[p] = records[1:]
		}
	}
	return oldest
}

// forget removes the partitions that have gone to another member, such as the user's own consumer.
func (b *backlog) forget(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for topic, indexes := range gone {
		for _, index := range indexes {
			delete(b.records, partition{topic, index})
		}
	}
}
