package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// This file brings offsets, sequence numbers and producer epochs near their limits. Writing billions of records would take too
// long, so it sends claims: compressed batches whose header counts records that they do not contain. The epochs of
// transactional ids are aged in accounts.go.

const (
	// trustClaims makes a topic accept claims.
	trustClaims = "klamm.check.compressed.batches=false"
	// lapsTopic has one partition, where a single producer's sequence numbers wrap about once a second. It cannot be read.
	lapsTopic = "laps"
)

// lap is how many records each batch has, from one wrap of the sequence numbers to the next. All laps are the same, so that each
// batch has the sequence numbers of earlier ones. The last batch wraps in its middle.
var lap = [...]int32{1, 1, 2, 1 << 29, 1 << 29, 1, 1 << 29, 1<<29 - 10, 1, 4}

// topicConfig returns the keys that the load's topic needs in this run.
func (r *run) topicConfig() []string {
	if r.limits {
		return []string{trustClaims}
	}
	return nil
}

// prepareLimits moves the counters of a new cluster near their limits.
func (r *run) prepareLimits() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()

	r.say("offsets, sequence numbers and epochs start near their limits")
	if err := r.create(lapsTopic, 1, trustClaims); err != nil {
		return err
	}

	// The first partition keeps its offsets. Those of the others soon exceed 31 and 32 bits.
	for partition := int32(1); partition < r.load.partitions; partition++ {
		start := int64(partition)<<31 - r.rand.Int64N(100) - 1
		if err := r.load.startAt(ctx, partition, start); err != nil {
			return fmt.Errorf("start %s at offset %d: %w", r.load.key(partition), start, err)
		}
	}
	return nil
}

// startAt makes an empty partition of the load's topic start at an offset.
func (l *load) startAt(ctx context.Context, partition int32, start int64) error {
	c, err := l.newClaimer(ctx, "filler", l.topic, partition)
	if err != nil {
		return err
	}
	defer c.cl.Close()

	for c.end < start {
		if err := c.append(ctx, int32(min(start-c.end, 1e9))); err != nil {
			return err
		}
	}

	l.skipped += start
	var offsets kadm.Offsets
	offsets.AddOffset(l.topic, partition, start, -1)
	deleted, err := kadm.NewClient(c.cl).DeleteRecords(ctx, offsets)
	return errors.Join(err, deleted.Error())
}

// runLaps writes laps until ctx ends, and repeats some batches. It waits for each answer until patience ends.
func (l *load) runLaps(ctx, patience context.Context, process int) error {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	c, err := l.newClaimer(patience, "lapper", lapsTopic, 0)
	if err != nil {
		return err
	}
	defer c.cl.Close()

	c.epoch = math.MaxInt16 - 2
	for ctx.Err() == nil {
		if c.epoch < math.MaxInt16 && r.IntN(20) == 0 {
			c.epoch++
			c.sequence = 0
		}
		if c.sequence == 0 {
			err = c.append(patience, 2)
		}

		for i := 0; i < len(lap) && err == nil; i++ {
			err = c.append(patience, lap[i])
			if err == nil && r.IntN(4) == 0 {
				err = c.send(patience)
			}
			time.Sleep(time.Duration(r.IntN(200)) * time.Millisecond)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// claimer is an idempotent producer of claims, and the only producer of its partition. So it knows the offset of each batch.
type claimer struct {
	cl        *kgo.Client
	topic     string
	partition int32
	id        int64
	epoch     int16
	sequence  int32 // of the next record
	end       int64 // offset of the next record
	last      kmsg.RecordBatch
	// leaderEpoch is the latest that it has seen.
	leaderEpoch int32
}

func (l *load) newClaimer(ctx context.Context, name, topic string, partition int32) (*claimer, error) {
	cl := l.client(name, kgo.ProduceRequestTimeout(5*time.Second))
	for {
		id, _, err := cl.ProducerID(ctx)
		if err == nil {
			return &claimer{cl: cl, topic: topic, partition: partition, id: id}, nil
		}
		if ctx.Err() != nil {
			cl.Close()
			return nil, fmt.Errorf("%s gets no producer id: %w", name, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// append writes the next batch.
func (c *claimer) append(ctx context.Context, records int32) error {
	now := time.Now().UnixMilli()
	c.last = kmsg.RecordBatch{
		Magic:           2,
		Attributes:      int16(record.Gzip),
		LastOffsetDelta: records - 1,
		FirstTimestamp:  now,
		MaxTimestamp:    now,
		ProducerID:      c.id,
		ProducerEpoch:   c.epoch,
		FirstSequence:   c.sequence,
		NumRecords:      records,
		Records:         []byte("a claim"),
	}
	c.sequence = record.AddSequence(c.sequence, records)
	c.end += int64(records)
	return c.send(ctx)
}

// send sends the last batch until it is acknowledged, and checks its offset.
func (c *claimer) send(ctx context.Context) error {
	want := c.end - int64(c.last.NumRecords)
	batch := fmt.Sprintf("the batch of %s with sequence number %d", keyOf(c.topic, c.partition), c.last.FirstSequence)
	for {
		offset, err := c.produce(ctx)
		var refusal *kerr.Error
		switch {
		case err == nil && offset == want:
			return nil
		case err == nil:
			return fmt.Errorf("wrong-offset: %s was acknowledged with offset %d instead of %d", batch, offset, want)
		case ctx.Err() != nil, errors.As(err, &refusal) && !refusal.Retriable:
			return fmt.Errorf("not-written: %s: %w", batch, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// produce sends the last batch to the partition's leader once, and returns its offset.
func (c *claimer) produce(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	// The client's own metadata may be old.
	about := kmsg.NewPtrMetadataRequest()
	about.Topics = []kmsg.MetadataRequestTopic{{Topic: &c.topic}}
	metadata, err := about.RequestWith(ctx, c.cl)
	if err != nil {
		return 0, err
	}
	topic := metadata.Topics[0]
	if int(c.partition) >= len(topic.Partitions) || topic.Partitions[c.partition].Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}

	// Like real clients, it never returns to a former leader (KIP-320), which would compare the batch with an outdated state.
	leaderEpoch := topic.Partitions[c.partition].LeaderEpoch
	if leaderEpoch < c.leaderEpoch {
		return 0, kerr.NotLeaderForPartition
	}
	c.leaderEpoch = leaderEpoch

	q := kmsg.NewPtrProduceRequest()
	q.Acks = -1
	q.TimeoutMillis = 5000
	partitions := []kmsg.ProduceRequestTopicPartition{{Partition: c.partition, Records: encodeBatch(&c.last)}}
	q.Topics = []kmsg.ProduceRequestTopic{{Topic: c.topic, TopicID: topic.TopicID, Partitions: partitions}}
	a, err := q.RequestWith(ctx, c.cl.Broker(int(topic.Partitions[c.partition].Leader)))
	if err != nil {
		return 0, err
	}

	result := a.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil && result.ErrorMessage != nil {
		return 0, fmt.Errorf("%w Broker %d says: %s", err, topic.Partitions[c.partition].Leader, *result.ErrorMessage)
	}
	return result.BaseOffset, kerr.ErrorForCode(result.ErrorCode)
}

// encodeBatch returns the bytes of a batch, with its length and checksum.
func encodeBatch(batch *kmsg.RecordBatch) []byte {
	const lengthAt, checksumAt = 8, 17
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint32(b[checksumAt:], crc32.Checksum(b[checksumAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}
