package transact

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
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

// AddOffsets makes offsets part of the open transaction. It tries once, and may be called again after an error.
func (p *Producer) AddOffsets(ctx context.Context, o Offsets) error {
	if !p.open {
		// The library would not end a transaction without records.
		return errors.New("offsets need a transaction that has records")
	}

	id, epoch, err := p.cl.ProducerID(ctx)
	if err != nil {
		return err
	}

	if p.group != o.Group {
		if err := p.addGroup(ctx, id, epoch, o.Group); err != nil {
			return err
		}
		p.group = o.Group
	}

	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID = p.id
	q.ProducerID = id
	q.ProducerEpoch = epoch
	q.Group = o.Group
	q.MemberID = o.MemberID
	q.Generation = o.Generation
	q.Topics = o.Topics

	resp, err := q.RequestWith(ctx, p.cl)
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

func (p *Producer) addGroup(ctx context.Context, id int64, epoch int16, group string) error {
	q := kmsg.NewPtrAddOffsetsToTxnRequest()
	q.TransactionalID = p.id
	q.ProducerID = id
	q.ProducerEpoch = epoch
	q.Group = group

	resp, err := q.RequestWith(ctx, p.cl)
	if err != nil {
		return err
	}

	return kerr.ErrorForCode(resp.ErrorCode)
}
