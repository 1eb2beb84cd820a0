package produce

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

// ErrNoTransaction refuses offsets before the first record. Offsets alone need no transaction.
var ErrNoTransaction = errors.New("offsets need a transaction that has records")

// AddOffsets makes offsets part of the open transaction. It tries once, and may be called again after an error.
func (w *Writer) AddOffsets(ctx context.Context, o Offsets) error {
	if !w.txn.open {
		return ErrNoTransaction
	}

	if !w.txn.isVersion2 {
		if err := w.addGroup(ctx, o.Group); err != nil {
			return err
		}
	}
	return w.commitOffsets(ctx, o)
}

// commitOffsets sends offsets to their group. They count once the transaction commits.
func (w *Writer) commitOffsets(ctx context.Context, o Offsets) error {
	q := kmsg.NewPtrTxnOffsetCommitRequest()
	q.TransactionalID = w.txn.TransactionalID
	q.ProducerID = w.txn.ProducerID
	q.ProducerEpoch = w.txn.Epoch
	q.Group = o.Group
	q.MemberID = o.MemberID
	q.Generation = o.Generation
	q.Topics = o.Topics

	resp, err := q.RequestWith(ctx, w.cl)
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

// addGroup adds a group to the transaction.
func (w *Writer) addGroup(ctx context.Context, group string) error {
	q := kmsg.NewPtrAddOffsetsToTxnRequest()
	q.TransactionalID = w.txn.TransactionalID
	q.ProducerID = w.txn.ProducerID
	q.ProducerEpoch = w.txn.Epoch
	q.Group = group

	resp, err := q.RequestWith(ctx, w.cl)
	if err != nil {
		return err
	}

	return kerr.ErrorForCode(resp.ErrorCode)
}
