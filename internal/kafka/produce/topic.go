package produce

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// metadataMaxAge is how long added partitions may go unnoticed.
	metadataMaxAge = 30 * time.Second

	// MaxBatchBytes is what fits in the largest request that brokers take by default.
	MaxBatchBytes = 96 << 20
	// fullBatchBytes is the size at which a batch takes no more records. All versions of Kafka accept it by default.
	fullBatchBytes = 1_000_012

	noLeader = -1
)

// errRecreated is not repeated, although Kafka calls its cause retriable: the earlier records are gone with the old topic.
var errRecreated = fmt.Errorf("the topic was deleted and created again: %w", kerr.UnknownTopicID)

// murmur2 has no state for records with a key.
var murmur2 = sync.OnceValue(func() kgo.TopicPartitioner { return kgo.StickyKeyPartitioner(nil).ForTopic("") })

// OnWritten gets the first offset of an acknowledged batch, and the timestamps of its records in ms since 1970. The writer's
// goroutines call it one at a time, in each partition's order, but never between a Flush and the next Append. It must not call
// the writer.
type OnWritten func(partition int32, offset int64, timestamps []int64)

// Topic is a topic that a writer appends to.
type Topic struct {
	name          string
	maxBatchBytes int
	onWritten     OnWritten
	mustExist     bool

	id         [16]byte
	partitions []*partition // it never shrinks, because a broker's metadata may be behind
	described  time.Time
	describing bool // for the outdated partitions
	batchBytes int  // limits a batch of several records; a refusal lowers it

	partitioner kgo.TopicPartitioner       // or nil; see UsePartitioner
	byBacklog   kgo.TopicBackupPartitioner // the same, if it is one
	backlog     backlog                    // a field, so that no record allocates one
	led         []*partition               // those that had a leader when the topic was described

	ageChecked bool       // since the last batch was sent, so that most records need not read the clock
	sticky     *partition // takes the records that may go anywhere until its batch is due, or is nil
}

type partition struct {
	topic       *Topic
	index       int32
	leader      *leader // or nil
	leaderEpoch int32

	batches       []*batch // oldest first
	inFlight      int      // so many of the oldest are in requests, or wait for the result of one that is
	sequence      int32    // of the next record
	end           int64    // the offset after the last acknowledged record
	inTransaction bool     // it has been added with AddPartitionsToTxn

	// These are for several batches in flight.
	isFlowing  bool            // its leader has acknowledged the last batch, and more were waiting
	sentTo     *leader         // of the batches in flight
	lastIssued <-chan struct{} // of the request with the latest of them

	// These are about the oldest batch, once it has failed.
	attempts *attempts
	delay    error
	retryAt  time.Time
	outdated bool // the topic has to be described first
	inDoubt  bool // an attempt may have reached the log

	refusal      Refusal
	spareTickets []Ticket // memory for the next batch
}

// leadership says which broker leads a partition.
type leadership struct{ id, epoch int32 }

// Topic returns the topic with a name; only the first call's other arguments count. The writer refuses a record that needs a
// batch of more than maxBatchBytes before compression, and MaxBatchBytes leaves that to the brokers. onWritten may be nil.
func (w *Writer) Topic(name string, maxBatchBytes int, onWritten OnWritten) *Topic {
	if w.topics[name] == nil {
		w.topics[name] = &Topic{
			name:          name,
			maxBatchBytes: maxBatchBytes,
			onWritten:     onWritten,
			batchBytes:    min(maxBatchBytes, fullBatchBytes),
		}
	}

	return w.topics[name]
}

// ByKey chooses the same partition as Java's producer, and any for a record without a key.
func ByKey(r *kgo.Record, partitions int32) int32 {
	if r.Key == nil {
		return -1
	}

	return int32(murmur2().Partition(r, int(partitions)))
}

// End returns the offset after the writer's last record in a partition. A Flush must have succeeded since that record.
func (t *Topic) End(partition int32) int64 { return t.partitions[partition].end }

// Ends is End for each partition. It has 0 for those without a record of this writer.
func (w *Writer) Ends(t *Topic) []int64 {
	w.mu.Lock()
	defer w.mu.Unlock()

	ends := make([]int64, len(t.partitions))
	for i, p := range t.partitions {
		ends[i] = p.end
	}

	return ends
}

// ForbidCreation keeps brokers from creating the topic, even if the client allows that. Call it before the topic's first use.
func (t *Topic) ForbidCreation() { t.mustExist = true }

// SetBatchBytes sets the size at which a batch takes no more records. Call it before the topic's first use.
func (t *Topic) SetBatchBytes(bytes int) { t.batchBytes = min(bytes, t.maxBatchBytes) }

// Partitions returns the size of a topic, for callers that choose partitions themselves. An error is a *WriteError.
func (w *Writer) Partitions(ctx context.Context, t *Topic) (int32, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	// The caller may write nothing until the topic has grown, so no request would reset this.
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
	if t.partitioner != nil {
		if int(r.Partition) >= len(t.partitions) { // the topic may have grown
			t.described = time.Time{}
			t.ageChecked = false
		}
		if err := w.refresh(ctx, t, 0); err != nil {
			return nil, err
		}
		return t.askPartitioner(r)
	}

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
	attempts := w.newAttempts()
	for {
		partitions, err := w.describe(ctx, t)
		if err == nil && index >= partitions {
			err = fmt.Errorf("partition %d: %w", index, kerr.UnknownTopicOrPartition)
		}

		if err == nil || attempts.staysMissing(err) || !attempts.allow(err) || !attempts.wait(ctx) {
			return err
		}
	}
}

// describe updates the partitions of a topic and their leaders, and returns how many it has.
func (w *Writer) describe(ctx context.Context, t *Topic) (partitions int, err error) {
	q := kmsg.NewPtrMetadataRequest()
	q.AllowAutoTopicCreation = w.createsTopics && !t.mustExist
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

	err = w.update(t, &resp.Topics[0])
	return len(t.partitions), err
}

// update applies a topic's metadata. mu is held.
func (w *Writer) update(t *Topic, described *kmsg.MetadataResponseTopic) error {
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
		t.partitions = append(t.partitions, &partition{topic: t, index: int32(len(t.partitions))})
	}

	// An older epoch counts too, because epochs begin again in a restored cluster. A former leader names its successor once more.
	for _, p := range described.Partitions {
		if p.Partition >= 0 && int(p.Partition) < len(t.partitions) {
			w.setLeader(t.partitions[p.Partition], leadership{id: p.Leader, epoch: p.LeaderEpoch})
		}
	}

	t.led = slices.DeleteFunc(slices.Clone(t.partitions), func(p *partition) bool { return p.leader == nil })
	t.described = time.Now()
	return nil
}

// setLeader is called with mu held.
func (w *Writer) setLeader(p *partition, to leadership) {
	if to.id != noLeader && w.leaders[to.id] == nil {
		w.leaders[to.id] = &leader{id: to.id}
	}

	p.leader = w.leaders[to.id]
	p.leaderEpoch = to.epoch
	p.isFlowing = p.isFlowing && p.leader == p.sentTo
}

// anyPartition returns a random partition. It prefers one whose leader is free, and then one that has a leader.
func (t *Topic) anyPartition() *partition {
	first := rand.IntN(len(t.partitions))
	best := t.partitions[first]
	for i := range t.partitions {
		p := t.partitions[(first+i)%len(t.partitions)]
		if p.leader != nil && p.leader.requests == 0 && p.delay == nil {
			return p
		}
		if best.leader == nil {
			best = p
		}
	}

	return best
}

func (t *Topic) writeError(cause error) error {
	return &WriteError{Topic: t.name, Err: cause}
}

// batchWithRoom returns the last batch if a record of some size surely fits, and otherwise nil.
func (p *partition) batchWithRoom(size int) *batch {
	if len(p.batches) == 0 {
		return nil
	}

	last := p.batches[len(p.batches)-1]
	if !last.hasRoom(size) {
		return nil
	}
	return last
}
