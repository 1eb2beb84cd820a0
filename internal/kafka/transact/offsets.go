package transact

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Offsets are the positions of a member of a group in its input.
type Offsets struct {
	// Group is the group's id.
	Group string
	// MemberID and Generation identify the member. The group refuses offsets from one that has lost its partitions (KIP-447).
	MemberID   string
	Generation int32
	// Topics has the offsets. Newer brokers need each topic's id besides its name.
	Topics []kmsg.TxnOffsetCommitRequestTopic
}

// ErrNoTransaction refuses offsets before the first record. The library would not end a transaction without records.
var ErrNoTransaction = errors.New("offsets need a transaction that has records")

// Identity is how coordinators know a producer.
type Identity struct {
	// TransactionalID stays the same when the producer starts again.
	TransactionalID string
	// ProducerID and Epoch come from the coordinator.
	ProducerID int64
	Epoch      int16
}

// AddOffsets makes offsets part of the open transaction. It tries once, and may be called again after an error.
func (p *Producer) AddOffsets(ctx context.Context, o Offsets) error {
	if !p.open {
		return ErrNoTransaction
	}

	producerID, epoch, err := p.cl.ProducerID(ctx)
	if err != nil {
		return err
	}

	id := Identity{TransactionalID: p.id, ProducerID: producerID, Epoch: epoch}
	if p.group != o.Group {
		if err := id.AddGroup(ctx, p.cl, o.Group); err != nil {
			return err
		}
		p.group = o.Group
	}

	return id.CommitOffsets(ctx, p.cl, o)
}

// CommitOffsets sends offsets to their group. They count once the producer's transaction commits.
func (id Identity) CommitOffsets(ctx context.Context, cl *kgo.Client, o Offsets) error {
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID = id.TransactionalID
	q.ProducerID = id.ProducerID
	q.ProducerEpoch = id.Epoch
	q.Group = o.Group
	q.MemberID = o.MemberID
	q.Generation = o.Generation
	q.Topics = o.Topics

	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	for _, topic := range resp.Topics {
		for _, partition := range topic.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
		}
	}

	return err
}

// AddGroup adds a group to the producer's transaction.
func (id Identity) AddGroup(ctx context.Context, cl *kgo.Client, group string) error {
	q := kmsg.NewPtrAddOffsetsToTxnRequest()
	q.TransactionalID = id.TransactionalID
	q.ProducerID = id.ProducerID
	q.ProducerEpoch = id.Epoch
	q.Group = group

	resp, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	return kerr.ErrorForCode(resp.ErrorCode)
}
