package scheduler

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/record"
)

const (
	// A load asks for as many bytes as it expects to use, within these bounds. A broker always sends a whole batch.
	minLoadBytes = 4 << 10
	maxLoadBytes = 1 << 20
	// maxGap is how many bytes of other records are cheaper to read than to skip with another request.
	maxGap = 128 << 10
	// concurrentLoads limits the responses that the loads of one topic hold.
	concurrentLoads = 2
	// loadWait is how long a fetch waits for records that are only in the store. A failed load starts again with its first
	// record, so without the wait it would never end unless the broker's cache held all its records at once.
	loadWait = requestTimeout - time.Second
)

// errGone says that a pending record is no longer in its place.
var errGone = errors.New("a pending record has been removed from the topic")

// loader reads single records of a delay topic again. They are known to be committed. Its methods are safe for concurrent use.
type loader struct {
	cl     *kgo.Client
	topic  fetch.Topic
	codecs *record.Codecs
	turns  chan struct{} // holds a value for each request in flight
}

func newLoader(cl *kgo.Client, topic fetch.Topic) *loader {
	return &loader{cl: cl, topic: topic, codecs: record.NewCodecs(1), turns: make(chan struct{}, concurrentLoads)}
}

// read returns the records of entries, which are sorted by offset. It tries once. The error may wrap errGone.
func (l *loader) read(ctx context.Context, partition int32, entries []entry) ([]message, error) {
	leader, err := l.leader(ctx, partition)
	if err != nil {
		return nil, err
	}

	messages := make([]message, 0, len(entries))
	for len(messages) < len(entries) {
		found, err := l.readSome(ctx, leader, partition, entries[len(messages):])
		if err != nil {
			return nil, err
		}
		messages = append(messages, found...)
	}

	return messages, nil
}

func (l *loader) leader(ctx context.Context, partition int32) (*kgo.Broker, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &l.topic.Name}}
	resp, err := q.RequestWith(ctx, l.cl)
	if err != nil {
		return nil, err
	}

	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.Partition == partition && p.Leader >= 0 {
				return l.cl.Broker(int(p.Leader)), nil
			}
		}
	}

	return nil, kerr.LeaderNotAvailable
}

// readSome fetches once, and returns the records of one or more of the first entries.
func (l *loader) readSome(ctx context.Context, leader *kgo.Broker, partition int32, entries []entry) (found []message,
	err error) {
	l.turns <- struct{}{}
	defer func() { <-l.turns }()

	batches, err := l.fetch(ctx, leader, partition, entries[0].offset, usefulBytes(entries))
	if err != nil {
		return nil, err
	}

	for rest := batches; len(found) < len(entries) && hasBatch(rest); {
		var batch record.Batch
		if batch, rest, err = record.Next(rest); err != nil {
			return nil, err
		}
		if found, err = l.pick(found, batch, entries); err != nil {
			return nil, err
		}
	}
	if len(found) == 0 { // a new leader's high watermark is behind for a moment
		return nil, kerr.OffsetNotAvailable
	}

	return found, nil
}

// each passes the records between two offsets to visit, even from open and aborted transactions. It tries once.
func (l *loader) each(ctx context.Context, partition int32, from, to int64, visit func(*kgo.Record)) error {
	leader, err := l.leader(ctx, partition)
	if err != nil {
		return err
	}

	l.turns <- struct{}{}
	defer func() { <-l.turns }()

	for from < to {
		rest, err := l.fetch(ctx, leader, partition, from, maxLoadBytes)
		if err != nil {
			return err
		}
		if !hasBatch(rest) {
			return kerr.OffsetNotAvailable
		}

		for from < to && hasBatch(rest) {
			var batch record.Batch
			if batch, rest, err = record.Next(rest); err != nil {
				return err
			}
			if err := l.eachIn(batch, from, to, visit); err != nil {
				return err
			}
			from = batch.LastOffset() + 1
		}
	}

	return nil
}

func (l *loader) eachIn(batch record.Batch, from, to int64, visit func(*kgo.Record)) error {
	if err := batch.Check(); err != nil {
		return err
	}

	it := batch.Iter(l.codecs, math.MaxInt32) // the broker has limited its size
	defer it.Close()

	var r record.Record
	var converted kgo.Record
	for it.Next(&r) {
		if from <= r.Offset && r.Offset < to {
			convert(&converted, &r)
			visit(&converted)
		}
	}

	return it.Err()
}

// fetch returns the batches from an offset on. The last one may be incomplete.
func (l *loader) fetch(ctx context.Context, leader *kgo.Broker, partition int32, offset int64, maxBytes int32) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	probe := fetch.Probe{Topic: l.topic, Partition: partition, Offset: offset, MaxBytes: maxBytes, Wait: loadWait}
	data, err := probe.Send(ctx, leader)
	if err == nil {
		err = kerr.ErrorForCode(data.ErrorCode)
	}
	if errors.Is(err, kerr.OffsetOutOfRange) {
		return nil, fmt.Errorf("offset %d: %w", offset, errGone)
	}
	if err != nil {
		return nil, err
	}

	return data.RecordBatches, nil
}

// pick adds the records of a batch that belong to the next entries. found has the records of the entries before those.
func (l *loader) pick(found []message, batch record.Batch, entries []entry) ([]message, error) {
	inBatch := func() bool { return len(found) < len(entries) && entries[len(found)].offset <= batch.LastOffset() }
	if !inBatch() {
		return found, nil
	}
	if err := batch.Check(); err != nil {
		return nil, err
	}

	it := batch.Iter(l.codecs, math.MaxInt32) // the broker has limited its size
	defer it.Close()

	var r record.Record
	var converted kgo.Record
	for inBatch() && it.Next(&r) {
		want := entries[len(found)]
		if r.Offset != want.offset {
			continue
		}

		convert(&converted, &r)
		if got, err := entryOf(&converted); err != nil || got != want {
			break // an unclean election has given its offset to another record
		}
		found = append(found, newMessage(want, &converted))
	}

	if err := it.Err(); err != nil {
		return nil, err
	}
	if inBatch() {
		return nil, fmt.Errorf("offset %d: %w", entries[len(found)].offset, errGone)
	}

	return found, nil
}

// convert makes to share the bytes of from.
func convert(to *kgo.Record, from *record.Record) {
	to.Offset = from.Offset
	to.Timestamp = time.UnixMilli(from.Timestamp)
	to.Key = from.Key
	to.Value = from.Value

	to.Headers = to.Headers[:0]
	headers := from.Headers.Iter()
	for h, ok := headers.Next(); ok; h, ok = headers.Next() {
		to.Headers = append(to.Headers, kgo.RecordHeader{Key: string(h.Key), Value: h.Value})
	}
}

// hasBatch reports whether data begins with a whole batch. A response may end within one.
func hasBatch(data []byte) bool {
	if len(data) < record.PeekSize {
		return false
	}

	size, err := record.Peek(data)
	return err != nil || size <= len(data) // record.Next reports the error
}

// usefulBytes estimates how many bytes of the log hold the first entries that lie close together.
func usefulBytes(entries []entry) int32 {
	total := int64(entries[0].size())
	for i := 1; i < len(entries) && total < maxLoadBytes; i++ {
		size := int64(entries[i].size())
		gap := (entries[i].offset - entries[i-1].offset - 1) * size
		if gap > maxGap {
			break
		}
		total += gap + size
	}

	return int32(min(max(total, minLoadBytes), maxLoadBytes))
}
