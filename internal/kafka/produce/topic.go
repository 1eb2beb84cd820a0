package produce

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/transact"
)

const (
	// metadataMaxAge is how long added partitions may go unnoticed.
	metadataMaxAge = 30 * time.Second

	noLeader = -1
)

// errRecreated is not repeated, although Kafka calls its cause retriable: the earlier records are gone with the old topic.
var errRecreated = fmt.Errorf("the topic was deleted and created again: %w", kerr.UnknownTopicID)

// OnWritten gets the first offset of an acknowledged batch, and the timestamps of its records in ms since 1970. The writer's
// goroutine calls it, but never between a Flush and the next Append.
type OnWritten func(partition int32, offset int64, timestamps []int64)

// Topic is a topic that a writer appends to.
type Topic struct {
	name          string
	maxBatchBytes int
	onWritten     OnWritten

	id         [16]byte
	partitions []*partition // it never shrinks, because a broker's metadata may be behind
	described  time.Time

	// Each round that has a batch of the topic resets these.
	ageChecked bool       // so that most records need not read the clock
	sticky     *partition // takes the records that may go anywhere, or is nil
}

type partition struct {
	topic  *Topic
	index  int32
	leader int32

	batches  []*batch // queued, oldest first
	sequence int32    // of the next record

	// These belong to the sender, unless the buffer is empty.
	end           int64 // the offset after the last acknowledged record
	inTransaction bool  // it has been added with AddPartitionsToTxn
}

// NewTopic returns a topic whose batches have at most maxBatchBytes before compression. Call it only once for a name. The writer
// never creates a topic. onWritten may be nil.
func (w *Writer) NewTopic(name string, maxBatchBytes int, onWritten OnWritten) *Topic {
	t := &Topic{name: name, maxBatchBytes: maxBatchBytes, onWritten: onWritten}
	w.topics = append(w.topics, t)
	return t
}

// End returns the offset after the writer's last record in a partition. A Flush must have succeeded since that record.
func (t *Topic) End(partition int32) int64 { return t.partitions[partition].end }

// Partitions returns the size of a topic, for callers that choose partitions themselves. An error is a *transact.WriteError.
func (w *Writer) Partitions(ctx context.Context, t *Topic) (int32, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The caller may write nothing until the topic has grown, so no round would reset this.
	t.ageChecked = false
	if err := w.refresh(ctx, t, 0); err != nil {
		return 0, t.writeError(err)
	}

	return int32(len(t.partitions)), nil
}

// refresh describes a topic if it lacks a partition, or if its metadata is old. mu is held, but not while it asks the brokers.
func (w *Writer) refresh(ctx context.Context, t *Topic, needed int) error {
	isOld := !t.ageChecked && time.Since(t.described) > metadataMaxAge
	t.ageChecked = true
	if needed < len(t.partitions) && !isOld {
		return nil
	}

	w.mu.Unlock()
	defer w.mu.Lock()

	return w.awaitPartition(ctx, t, needed)
}

// partitionOf chooses the partition of a record. mu is held, but not while it asks the brokers.
func (w *Writer) partitionOf(ctx context.Context, t *Topic, r *kgo.Record) (*partition, error) {
	if err := w.refresh(ctx, t, max(int(r.Partition), 0)); err != nil {
		return nil, err
	}

	index := r.Partition
	if index < 0 {
		index = w.o.Partitioner(r, int32(len(t.partitions)))
	}
	if index >= 0 {
		return t.partitions[index], nil
	}

	if t.sticky == nil {
		t.sticky = t.anyPartition()
	}
	return t.sticky, nil
}

// awaitPartition describes a topic until it has a partition.
func (w *Writer) awaitPartition(ctx context.Context, t *Topic, index int) error {
	attempts := newAttempts(w.o.Timeout)
	for {
		partitions, err := w.describe(ctx, t)
		if err == nil && index >= partitions {
			err = fmt.Errorf("partition %d: %w", index, kerr.UnknownTopicOrPartition)
		}

		if err == nil || attempts.staysMissing(t, err) || !attempts.allow(err) || !attempts.wait(ctx) {
			return err
		}
	}
}

// describe updates the partitions of a topic and their leaders, and returns how many it has.
func (w *Writer) describe(ctx context.Context, t *Topic) (partitions int, err error) {
	q := kmsg.NewPtrMetadataRequest()
	q.AllowAutoTopicCreation = false
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.name}}

	resp, err := q.RequestWith(ctx, w.cl)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 {
		return 0, errIncomplete
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	err = t.update(&resp.Topics[0])
	return len(t.partitions), err
}

func (t *Topic) update(described *kmsg.MetadataResponseTopic) error {
	if err := kerr.ErrorForCode(described.ErrorCode); err != nil {
		return err
	}

	// Brokers before 2.8 have no ids.
	var noID [16]byte
	if t.id == noID {
		t.id = described.TopicID
	}
	if described.TopicID != t.id && described.TopicID != noID {
		return errRecreated
	}

	for len(t.partitions) < len(described.Partitions) {
		t.partitions = append(t.partitions, &partition{topic: t, index: int32(len(t.partitions)), leader: noLeader})
	}
	for _, p := range described.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(t.partitions) {
			t.partitions[p.Partition].leader = p.Leader
		}
	}

	t.described = time.Now()
	return nil
}

// anyPartition returns a random partition, and prefers one that has a leader.
func (t *Topic) anyPartition() *partition {
	first := rand.IntN(len(t.partitions))
	for i := range t.partitions {
		if p := t.partitions[(first+i)%len(t.partitions)]; p.leader != noLeader {
			return p
		}
	}

	return t.partitions[first]
}

func (t *Topic) writeError(cause error) error {
	return &transact.WriteError{Topic: t.name, Err: cause}
}

// batchWithRoom returns the last queued batch if a record of some size surely fits, and otherwise nil.
func (p *partition) batchWithRoom(size int) *batch {
	if len(p.batches) == 0 {
		return nil
	}

	last := p.batches[len(p.batches)-1]
	if last.builder.SizeWith(nil, nil, size) > p.topic.maxBatchBytes {
		return nil
	}
	return last
}
