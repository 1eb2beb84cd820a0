package main

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// createTopic creates a topic, and waits until its partitions answer.
func (t *trial) createTopic(name string) {
	_, err := t.admin.CreateTopic(t.ctx, int32(*partitions), 1, nil, name)
	t.must(err)

	t.await(func() bool {
		ends, err := t.admin.ListEndOffsets(t.ctx, name)
		return err == nil && ends.Error() == nil && len(ends[name]) == *partitions
	})
}

// newTopic returns the trial's own topic, which it creates on first use.
func (t *trial) newTopic() string {
	if !t.hasTopic {
		t.hasTopic = true
		t.createTopic(t.topic)
		t.deleteAtEnd(t.topic)
	}
	return t.topic
}

func (t *trial) deleteAtEnd(topic string) {
	t.cleanUp(func() { _, _ = t.admin.DeleteTopics(t.ctx, topic) }) // the trial may have failed before it existed
}

// readTopic returns the committed records of the trial's topic, each as appendRecord writes it and on a line of its own.
func (t *trial) readTopic(appendRecord func([]byte, *kgo.Record) []byte) (lines []byte) {
	client, err := kgo.NewClient(kgo.SeedBrokers(t.broker), kgo.ConsumeTopics(t.topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	t.must(err)
	defer client.Close()

	ends, err := t.admin.ListEndOffsets(t.ctx, t.topic)
	t.must(err)
	t.must(ends.Error())

	unread := map[int32]int64{}
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unread[end.Partition] = end.Offset - 1
		}
	})

	for len(unread) > 0 {
		fetches := client.PollFetches(t.ctx)
		t.must(fetches.Err())

		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				lines = append(appendRecord(lines, r), '\n')
			}
			if r.Offset >= unread[r.Partition] {
				delete(unread, r.Partition)
			}
		}
	}

	return lines
}

// watchTopic consumes the trial's topic. It returns a function that reports whether as many records have been committed
// as the input has. Offsets cannot tell that, because the markers of transactions have offsets too.
func (t *trial) watchTopic() (isFull func() bool) {
	client, err := kgo.NewClient(kgo.SeedBrokers(t.broker), kgo.ConsumeTopics(t.newTopic()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	t.must(err)

	var count atomic.Int64
	t.background(func(ctx context.Context) {
		defer client.Close()
		for ctx.Err() == nil {
			count.Add(int64(client.PollFetches(ctx).NumRecords()))
		}
	})

	return func() bool { return count.Load() >= int64(t.records) }
}

func appendValue(b []byte, r *kgo.Record) []byte { return append(b, r.Value...) }

func appendKeyed(b []byte, r *kgo.Record) []byte {
	return append(append(append(b, r.Key...), '\t'), r.Value...)
}

// writes returns a check of the values in the trial's topic.
func writes(f format, want expectation) func(*trial) {
	return func(t *trial) { t.expect(t.readTopic(appendValue), f, want) }
}

// writesKeyed checks that the trial's topic has the input's keys and values.
func writesKeyed(t *trial) {
	t.expect(t.readTopic(appendKeyed), asLines, sameKeyed)
}
