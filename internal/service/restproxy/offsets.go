package restproxy

import (
	"context"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/records"
)

// offsetRef is an offset in a request or a response.
type offsetRef struct {
	partitionRef
	Offset   *int64 `json:"offset"`
	Metadata string `json:"metadata"`
}

// commitMetadata has the texts that a client stores with its offsets.
type commitMetadata map[kadm.Partition]string

// groupConsumer returns the instance's consumer once it has joined its group.
func (i *instance) groupConsumer(ctx context.Context) (*groupConsumer, error) {
	if i.settings.share {
		return nil, refuse(codeIllegalState,
			"a member of a share group has no offsets of its own; it sends POST to its instance's /acks")
	}
	if i.consumer == nil {
		return nil, refuse(codeIllegalState, "the instance has no partitions; POST to its subscription or its assignments first")
	}

	i.consumer.awaitJoin(ctx)
	return i.consumer, nil
}

// readOffsets returns nil if the request has no list.
func (q *request) readOffsets() (positions, commitMetadata, error) {
	var body struct {
		Offsets []offsetRef `json:"offsets"`
	}
	if err := q.decode(&body); err != nil || body.Offsets == nil {
		return nil, nil, err
	}

	offsets := positions{}
	metadata := commitMetadata{}
	for i, ref := range body.Offsets {
		if ref.Topic == "" || ref.Partition == nil || ref.Offset == nil || *ref.Offset < 0 || *ref.Offset >= 1<<62 {
			return nil, nil, invalid("offsets[%d] needs a topic, a partition and an offset of 0 or more", i)
		}
		if len(ref.Metadata) > math.MaxInt16 {
			return nil, nil, invalid("the metadata of offsets[%d] exceeds %d bytes; shorten it", i, math.MaxInt16)
		}

		p := kadm.Partition{Topic: ref.Topic, Partition: *ref.Partition}
		offsets[p] = *ref.Offset
		metadata[p] = ref.Metadata
	}
	return offsets, metadata, nil
}

// commit commits the listed offsets, or else all that was delivered.
func commit(ctx context.Context, q *request, i *instance) (any, error) {
	offsets, metadata, err := q.readOffsets()
	if err != nil {
		return nil, err
	}
	c, err := i.groupConsumer(ctx)
	if err != nil {
		return nil, err
	}

	delivered := c.position()
	if offsets == nil {
		return nil, c.commitProblem(c.commit(ctx, delivered, nil))
	}

	for p, offset := range offsets {
		position, assigned := delivered[p]
		if !assigned { // it would overwrite the progress of the partition's new owner
			return nil, refuse(codeIllegalState,
				"partition %d of %.249s is not assigned to this instance; poll, and commit again",
				p.Partition, p.Topic)
		}

		// The record at the position was not delivered, so a client that names it means the next record.
		if !i.settings.commitsNext && offset != position {
			offsets[p] = offset + 1
		}
	}
	return nil, c.commitProblem(c.commit(ctx, offsets, metadata))
}

func describeCommitted(ctx context.Context, q *request, i *instance) (any, error) {
	partitions, err := q.readPartitions()
	if err != nil {
		return nil, err
	}
	c, err := i.groupConsumer(ctx)
	if err != nil {
		return nil, err
	}

	stored, err := c.client.Admin.FetchOffsets(ctx, i.settings.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, err
	}

	offsets := []offsetRef{}
	for _, p := range partitions {
		o, ok := stored.Lookup(p.Topic, p.Partition)
		if o.Err != nil {
			return nil, o.Err
		}
		if ok && o.At >= 0 {
			ref := partitionRef{Topic: p.Topic, Partition: &p.Partition}
			offsets = append(offsets, offsetRef{partitionRef: ref, Offset: &o.At, Metadata: o.Metadata})
		}
	}
	return map[string]any{"offsets": offsets}, nil
}

func seek(ctx context.Context, q *request, i *instance) (any, error) {
	offsets, _, err := q.readOffsets()
	if err != nil {
		return nil, err
	}
	if offsets == nil {
		return nil, invalid(`the request has no offsets; write {"offsets":[{"topic":"orders","partition":0,"offset":20}]}`)
	}

	c, err := i.groupConsumer(ctx)
	if err != nil {
		return nil, err
	}
	return nil, c.seek(offsets)
}

func seekToBeginning(ctx context.Context, q *request, i *instance) (any, error) {
	return nil, seekToBound(ctx, q, i, func(s records.Span) int64 { return s.First })
}

func seekToEnd(ctx context.Context, q *request, i *instance) (any, error) {
	return nil, seekToBound(ctx, q, i, func(s records.Span) int64 { return s.Next })
}

// seekToBound moves the listed partitions, or all if the list is empty, to one end of their logs.
func seekToBound(ctx context.Context, q *request, i *instance, bound func(records.Span) int64) error {
	partitions, err := q.readPartitions()
	if err != nil {
		return err
	}
	c, err := i.groupConsumer(ctx)
	if err != nil {
		return err
	}
	if len(partitions) == 0 {
		partitions = i.assignment(ctx)
	}

	byTopic := map[string][]int32{}
	for _, p := range partitions {
		byTopic[p.Topic] = append(byTopic[p.Topic], p.Partition)
	}

	offsets := positions{}
	for topic, indexes := range byTopic {
		spans, err := records.Resolve(ctx, c.client, []string{topic}, indexes, records.Whole(), i.settings.readCommitted)
		if err != nil {
			return err
		}
		for _, s := range spans {
			offsets[kadm.Partition{Topic: topic, Partition: s.Partition}] = bound(s)
		}
	}
	return c.seek(offsets)
}
