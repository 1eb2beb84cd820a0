package fetch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	noLeader = -1
	noEpoch  = -1
	// earliest is the timestamp with which ListOffsets asks for the start of a partition.
	earliest = -2
	// deposedTime is how long a reader ignores a leader that is older than one it has read from. After that, the cluster itself
	// may have gone back, as with old copies of its disks.
	deposedTime = time.Minute
)

// Topic is a topic as the caller knows it.
type Topic struct {
	// Name is its name.
	Name string
	// ID is zero before Kafka 2.8. A topic that is created again then goes unnoticed, unless it is shorter.
	ID [16]byte
	// Partitions is how many it has, or 0 if the caller need not hear of more.
	Partitions int32
}

// compare returns ErrRecreated or a *GrownError if a broker describes the topic differently.
func (t Topic) compare(now *kmsg.MetadataResponseTopic) error {
	if t.ID != [16]byte{} && now.TopicID != t.ID {
		return ErrRecreated
	}

	if size := int32(len(now.Partitions)); t.Partitions > 0 && size > t.Partitions {
		return &GrownError{From: t.Partitions, To: size}
	}

	return nil
}

// position is where the next fetch of a partition goes, and what it asks for.
type position struct {
	topic     Topic
	partition int32

	leader      int32 // noLeader if it has to be looked up
	leaderEpoch int32
	replica     int32 // that the leader has sent the reader to, or noLeader

	next      int64
	lastEpoch int32 // of the batch before next, or noEpoch
	seenEpoch int32 // of the last leader that has accepted next, or noEpoch

	deposedSince time.Time // since when the metadata has named only older leaders than that one, or zero

	outage *StoreError // why the fetches have failed since the last answer, if the store is to blame
}

// result is a broker's answer for a position.
type result struct {
	data      *kmsg.FetchResponseTopicPartition // with complete batches only
	next      int64
	lastEpoch int32
	// redirected says that the leader has sent no records, and names a closer replica in data.
	redirected bool
	err        error // the other fields are unset then
}

func newPosition(topic Topic, partition int32, offset int64) position {
	p := position{topic: topic, partition: partition, leader: noLeader, leaderEpoch: noEpoch, replica: noLeader, next: offset}
	p.forgetEpochs()
	return p
}

// broker returns the broker to fetch from, or noLeader.
func (p *position) broker() int32 {
	if p.replica != noLeader {
		return p.replica
	}

	return p.leader
}

// fetchedEpoch returns the epoch with which the leader finds a truncation (KIP-595), or noEpoch. Before the first batch, an earlier
// leader's epoch serves: the records before next cannot be newer than that.
func (p *position) fetchedEpoch() int32 {
	if p.lastEpoch == noEpoch && p.next > 0 && p.seenEpoch < p.leaderEpoch {
		return p.seenEpoch
	}

	return p.lastEpoch
}

func (p *position) seek(offset int64) {
	p.next = offset
	p.outage = nil
	p.forgetEpochs()
}

func (p *position) forgetEpochs() {
	p.lastEpoch = noEpoch
	p.seenEpoch = noEpoch
}

// locate takes the leader from a topic's metadata, unless it knows a newer one.
func (p *position) locate(topic *kmsg.MetadataResponseTopic) error {
	for i := range topic.Partitions {
		partition := &topic.Partitions[i]
		if partition.Partition != p.partition {
			continue
		}

		if !p.deposed(partition.LeaderEpoch) && (p.leader == noLeader || partition.LeaderEpoch > p.leaderEpoch) {
			p.leader = partition.Leader
			p.leaderEpoch = partition.LeaderEpoch
		}
		if p.leader == noLeader {
			return kerr.LeaderNotAvailable
		}

		return nil
	}

	return kerr.UnknownTopicOrPartition
}

// deposed reports whether a leader has been replaced by one that the position has read from. A broker that was cut off may still
// name itself, and its shorter log would look like a loss of records.
func (p *position) deposed(epoch int32) bool {
	if epoch == noEpoch || epoch >= p.seenEpoch || p.topic.ID == [16]byte{} { // without an id, it may be a new topic
		p.deposedSince = time.Time{}
		return false
	}

	if p.deposedSince.IsZero() {
		p.deposedSince = time.Now()
	}
	return time.Since(p.deposedSince) < deposedTime
}

// advance moves past the batches of a result, and reports whether there were any. After an error, the leader is in doubt.
func (p *position) advance(r result) (moved bool) {
	if r.err != nil {
		p.leader = noLeader
		if outage, ok := errors.AsType[*StoreError](r.err); ok {
			p.outage = outage
		}
		return false
	}

	p.outage = nil
	moved = r.next > p.next
	p.next = r.next
	p.lastEpoch = r.lastEpoch
	p.seenEpoch = p.leaderEpoch
	return moved
}

// resultIn returns the position's part of a response from broker, which it may ask why an offset is out of range.
func (p *position) resultIn(ctx context.Context, broker kmsg.Requestor, resp responseIndex) result {
	data := resp.find(p)
	if data == nil {
		return result{err: fmt.Errorf("the broker's response lacks the partition: %w", kerr.NotLeaderForPartition)}
	}

	switch err := kerr.ErrorForCode(data.ErrorCode); {
	case errors.Is(err, kerr.OffsetOutOfRange):
		return result{err: p.outOfRange(ctx, broker)}
	case errors.Is(err, kerr.KafkaStorageError):
		return result{err: p.storageError(ctx, broker)}
	case err != nil:
		return result{err: err}
	case data.PreferredReadReplica >= 0 && data.PreferredReadReplica != p.broker():
		return result{data: data, redirected: true}
	}

	// A replica that has copied a compacted log may lack whole epochs, so only an earlier end is a loss. Java's consumer agrees.
	switch end := data.DivergingEpoch.EndOffset; {
	case p.fetchedEpoch() == noEpoch || end < 0:
	case end < p.next:
		return result{err: &TruncatedError{Offset: p.next, Lost: end}}
	default:
		return result{err: errEpochUnknown}
	}

	r := result{data: data}
	data.RecordBatches, r.next, r.lastEpoch, r.err = completeBatches(data.RecordBatches)
	if r.err != nil {
		return result{err: &UnreadableError{Next: p.next + 1, Err: r.err}}
	}
	if r.next <= p.next {
		r.next = p.next
		r.lastEpoch = p.lastEpoch
	}

	return r
}

// responseIndex finds the partitions of a response, which may have thousands.
type responseIndex struct {
	byID       bool
	partitions map[responseKey]*kmsg.FetchResponseTopicPartition
}

// responseKey has either the name of a topic or its id, as the response does.
type responseKey struct {
	name      string
	id        [16]byte
	partition int32
}

func indexResponse(resp *kmsg.FetchResponse) responseIndex {
	index := responseIndex{
		byID:       resp.Version > lastVersionWithNames,
		partitions: map[responseKey]*kmsg.FetchResponseTopicPartition{},
	}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			index.partitions[index.key(t.Topic, t.TopicID, t.Partitions[i].Partition)] = &t.Partitions[i]
		}
	}

	return index
}

func (index responseIndex) key(name string, id [16]byte, partition int32) responseKey {
	if index.byID {
		return responseKey{id: id, partition: partition}
	}

	return responseKey{name: name, partition: partition}
}

// find returns a position's part of the response, or nil.
func (index responseIndex) find(p *position) *kmsg.FetchResponseTopicPartition {
	found := index.partitions[index.key(p.topic.Name, p.topic.ID, p.partition)]
	if found == nil {
		return nil
	}

	return new(*found) // a copy, which does not keep the other partitions in memory
}

// outOfRange finds out on which side of the log the next offset is.
func (p *position) outOfRange(ctx context.Context, broker kmsg.Requestor) error {
	switch start, err := p.listOffset(ctx, broker, earliest); {
	case err != nil:
		return fmt.Errorf("offset %d is out of range; find the start of the partition: %w", p.next, err)
	case start > p.next:
		return &TrimmedError{Offset: p.next, Start: start}
	case p.fetchedEpoch() != noEpoch:
		return errEpochUnknown // a leader that knew it would have said where the logs diverge
	}

	return &TruncatedError{Offset: p.next, Lost: -1}
}

func (p *position) listOffset(ctx context.Context, broker kmsg.Requestor, timestamp int64) (int64, error) {
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Partition = p.partition
	partition.CurrentLeaderEpoch = p.leaderEpoch
	partition.Timestamp = timestamp

	topic := kmsg.ListOffsetsRequestTopic{Topic: p.topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}}
	q := kmsg.NewPtrListOffsetsRequest()
	q.Topics = append(q.Topics, topic)

	resp, err := q.RequestWith(ctx, broker)
	if err != nil {
		return 0, errors.Join(kerr.NetworkException, err) // retriable, like a failed fetch
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, kerr.UnknownTopicOrPartition
	}

	found := resp.Topics[0].Partitions[0]
	return found.Offset, kerr.ErrorForCode(found.ErrorCode)
}
