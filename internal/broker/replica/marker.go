package replica

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Marker ends a producer's transaction in a partition (KIP-98).
type Marker struct {
	ProducerID int64
	Epoch      int16
	Commit     bool
	// Coordinator is the epoch of the transaction coordinator.
	Coordinator int32
	// NewEpoch says that the marker brings the producer another epoch, so that it counts only once (KIP-890).
	NewEpoch bool
	// Idle is that of an open transaction which the marker must not end if it has got more records since; 0 means that it may.
	Idle commitlog.Guard
}

// batch returns the marker as a control batch.
func (m Marker) batch(now time.Time) (record.Batch, error) {
	kind := record.ControlAbort
	if m.Commit {
		kind = record.ControlCommit
	}

	producer := record.Producer{ID: m.ProducerID, Epoch: m.Epoch, Sequence: record.NoSequence}
	var b record.Builder
	b.Reset(nil, record.BuilderOptions{Control: true, Transactional: true, Producer: &producer})
	b.AppendEndTxn(now.UnixMilli(), kind, m.Coordinator)
	return b.Finish()
}

// EndTransaction writes a marker, and waits until the in-sync replicas have it. Writing one again does no harm.
//
//	code.NotLeaderOrFollower, code.NotEnoughReplicas, code.KafkaStorageError  as Append
//	code.InvalidProducerEpoch          a newer producer, or transaction, has written to the partition
//	code.TransactionCoordinatorFenced  a newer coordinator has
//	code.ConcurrentTransactions        the transaction has ended or got more records, contrary to Marker.Idle
//	code.PolicyViolation               only the source can end that transaction while the topic is a mirror
//	code.RequestTimedOut               ctx has ended; the marker may be written
func (p *Partition) EndTransaction(ctx context.Context, m Marker) error {
	now := p.Log().Now()
	batch, err := m.batch(now)
	if err != nil {
		return err
	}
	e := Produced{Records: batch, Entry: commitlog.Entry{Marker: true, NewEpoch: m.NewEpoch, Guard: m.Idle}}
	if err := p.Append([]*Produced{&e}, AppendOptions{Acks: -1, Internal: true, Epoch: -1, Now: now}); err != nil {
		return err
	}
	if e.Entry.Err != nil {
		return e.Entry.Err
	}
	return p.await(ctx, e.Entry.LastOffset, e.Truncations)
}

// await waits until the in-sync replicas have the records up to offset last, which were appended when Truncations returned
// truncations.
func (p *Partition) await(ctx context.Context, last int64, truncations uint32) error {
	return p.until(ctx, func() (bool, error) {
		committed := p.Committed(-1, last)
		if p.Truncations() != truncations {
			return false, code.NotLeaderOrFollower
		}
		return committed, nil
	})
}

// until waits for a condition that can change with the high watermark or the starts of the logs. It ends with an error if the condition
// returns one, another broker leads, the log fails, or ctx ends.
func (p *Partition) until(ctx context.Context, holds func() (bool, error)) error {
	var w *Waiter
	var h Watch
	defer h.Stop()
	for {
		switch done, err := holds(); {
		case done || err != nil:
			return err
		case w == nil:
			w = NewWaiter()
			h.Start(p, w, 0, OnWatermark)
			continue
		case !p.leads():
			return code.NotLeaderOrFollower
		case p.Log().Failed() != nil:
			return p.Log().Failed()
		}
		select {
		case <-w.Ready():
			w.Moved(nil, func(int32) *Watch { return &h })
		case <-ctx.Done():
			return code.RequestTimedOut
		}
	}
}

// OpenTransaction is an open transaction in a partition that this broker leads.
type OpenTransaction struct {
	Topic string
	Index int32
	// LeaderEpoch is that of its first record.
	LeaderEpoch int32
	commitlog.OpenTransaction
}

// OpenTransactions returns the open transactions in all partitions that this broker leads, in no particular order.
// It leaves out those that a mirror is copying, which no coordinator of this cluster knows, and all in a standby, which
// only its source can end.
func (s *Set) OpenTransactions() (all []OpenTransaction) {
	for _, p := range s.unsorted() {
		if _, leads := p.Leading(); !leads || p.Log().Options().Standby {
			continue
		}
		for _, t := range p.Log().Producers().OpenTransactions() {
			if mirroring.IsMirrored(t.Producer) && p.Log().Mirror() != "" {
				continue
			}
			all = append(all, OpenTransaction{p.topic, p.index, p.Log().EpochAt(t.First), t})
		}
	}
	return all
}

// OpenTransaction returns a producer's open transaction in the partition, if it has one.
func (p *Partition) OpenTransaction(producer int64) (OpenTransaction, bool) {
	t, open := p.Log().Producers().OpenTransaction(producer)
	if !open {
		return OpenTransaction{}, false
	}
	return OpenTransaction{p.topic, p.index, p.Log().EpochAt(t.First), t}, true
}
