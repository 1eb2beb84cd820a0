package coordinator

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// markersAtOnce is how many markers of a request are written concurrently. Each waits for its replicas.
const markersAtOnce = 256

// markerTimeout is how long the markers of one request may take. The coordinator writes those that failed again.
const markerTimeout = 30 * time.Second

// WriteMarkers ends transactions in partitions that this broker leads. Unless refused is code.None, it writes nothing, and each
// partition gets that error.
func (r *Router) WriteMarkers(ctx context.Context, q *wire.WriteTxnMarkersRequest, refused code.Error) *wire.WriteTxnMarkersResponse {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	a := &wire.WriteTxnMarkersResponse{Markers: make([]wire.WriteTxnMarkersResponseWritableTxnMarkerResult, len(q.Markers))}
	var some errgroup.Group
	some.SetLimit(markersAtOnce)
	for i := range q.Markers {
		m := &q.Markers[i]
		a.Markers[i].ProducerId = m.ProducerId
		a.Markers[i].Topics = make([]wire.WriteTxnMarkersResponseWritableTxnMarkerTopicResult, len(m.Topics))
		for k, t := range m.Topics {
			result := &a.Markers[i].Topics[k]
			result.Name = t.Name
			result.Partitions = make([]wire.WriteTxnMarkersResponseWritableTxnMarkerPartitionResult, len(t.PartitionIndexes))
			for j, index := range t.PartitionIndexes {
				p := &result.Partitions[j]
				p.PartitionIndex, p.ErrorCode = index, int16(refused)
				if refused != code.None {
					continue
				}
				write := func() error {
					p.ErrorCode = int16(code.Of(r.writeMarker(ctx, m, t.Name, index)))
					return nil
				}
				if len(q.Markers) == 1 && len(m.Topics) == 1 && len(t.PartitionIndexes) == 1 { // there is nothing to do at the same time
					_ = write()
				} else {
					some.Go(write)
				}
			}
		}
	}
	_ = some.Wait() // each partition has its own error in the response
	return a
}

func (r *Router) writeMarker(ctx context.Context, m *wire.WriteTxnMarkersRequestWritableTxnMarker, topic string, index int32) error {
	newEpoch := int16(m.TransactionVersion) >= txn.EpochPerTransaction
	if topic == OffsetsTopic {
		// The marker counts once the group's coordinator has applied it (KAFKA-17507).
		_, err := r.groups.CallAt(ctx, index, group.EndTransaction(group.Marker{
			Producer: machine.Producer{ID: m.ProducerId, Epoch: m.ProducerEpoch, Coordinator: m.CoordinatorEpoch}, Commit: m.TransactionResult, NewEpoch: newEpoch}))
		return err
	}
	p, err := r.cfg.Replicas.Partition(topic, index)
	if err != nil {
		return err
	}
	if err := r.endMissed(ctx, p, m.ProducerId, func(int16) bool { return true }); err != nil { // an end may raise the epoch
		return err
	}
	return p.EndTransaction(ctx, replica.Marker{ProducerID: m.ProducerId, Epoch: m.ProducerEpoch, Commit: m.TransactionResult, Coordinator: m.CoordinatorEpoch, NewEpoch: newEpoch})
}

// AbortHanging ends an open transaction in one partition that no coordinator knows, unless it has got more records since it was
// found.
func (r *Router) AbortHanging(ctx context.Context, t replica.OpenTransaction, found time.Time) error {
	epoch := max(t.Coordinator, 0)
	if t.Topic == OffsetsTopic {
		_, err := r.groups.CallAt(ctx, t.Index, group.EndTransaction(group.Marker{Producer: machine.Producer{ID: t.Producer, Epoch: t.Epoch, Coordinator: epoch}, Found: found}))
		return err
	}
	p, err := r.cfg.Replicas.Partition(t.Topic, t.Index)
	if err != nil {
		return err
	}
	return p.EndTransaction(ctx, replica.Marker{ProducerID: t.Producer, Epoch: t.Epoch, Coordinator: epoch, Idle: t.Idle})
}

// CommitMissed gives an open transaction in one partition the commit marker that it has missed while its topic was deleted.
func (r *Router) CommitMissed(ctx context.Context, t replica.OpenTransaction) error {
	p, err := r.cfg.Replicas.Partition(t.Topic, t.Index)
	if err != nil {
		return err
	}

	return p.EndTransaction(ctx, replica.Marker{
		ProducerID: t.Producer, Epoch: t.Epoch, Commit: true, Coordinator: max(t.Coordinator, 0), Idle: t.Idle,
	})
}
