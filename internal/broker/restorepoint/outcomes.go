package restorepoint

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// outcomes ends the open transactions of a topic that is restored alone, and so has no coordinator that knows them. Each
// replica writes the same markers.
type outcomes struct {
	// committing has the producers whose commit was decided at the point's instant. Some partitions may have its marker.
	committing map[int64]bool
	at         time.Time
	clock      wall.Clock
}

// readOutcomes replays the point's transactions.
func (e *Engine) readOutcomes(ctx context.Context, s repository, c *contents) (*outcomes, error) {
	byID := map[string]int64{}
	apply := func(r machine.Record) error {
		if r.Control != machine.Data {
			return nil
		}

		producer, commits, err := txn.Committing(r.Value)
		if delete(byID, string(r.Key)); commits {
			byID[string(r.Key)] = producer
		}
		return err
	}
	for _, p := range c.partsNamed(coordinator.TransactionsTopic) {
		if err := s.replay(ctx, p, e.cfg.Codecs, apply); err != nil {
			return nil, fmt.Errorf("read the point's transactions: %w", err)
		}
	}

	o := &outcomes{committing: map[int64]bool{}, at: c.point.TakenAt, clock: e.cfg.Clock}
	for _, producer := range byID {
		o.committing[producer] = true
	}
	return o, nil
}

// replay calls apply for the records of an untiered partition, including the markers that end transactions.
func (s repository) replay(
	ctx context.Context, p *points.Partition, codecs *record.Codecs, apply func(machine.Record) error,
) error {
	ranges, err := s.ranges(ctx, p)

	var data []byte
	for i := 0; i < len(ranges) && err == nil; i++ {
		data, err = s.read(ctx, ranges[i].Piece, data)
		for rest := data; len(rest) > 0 && err == nil; {
			var b record.Batch
			if b, rest, err = record.Next(rest); err == nil {
				err = replayBatch(b, p.From, codecs, apply)
			}
		}
	}
	return err
}

// replayBatch skips the records before an offset, which the log no longer had.
func replayBatch(b record.Batch, from int64, codecs *record.Codecs, apply func(machine.Record) error) error {
	var producer *machine.Producer
	if b.IsTransactional() {
		producer = &machine.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	}

	return b.Each(codecs, record.MinOutputLimit, func(r record.Record) error {
		if r.Offset < from {
			return nil
		}
		if !b.IsControl() {
			return apply(machine.Record{Key: r.Key, Value: r.Value, Producer: producer})
		}

		switch kind, err := record.ParseControl(r.Key); {
		case err != nil || producer == nil:
			return err
		case kind == record.ControlCommit:
			return apply(machine.Record{Producer: producer, Control: machine.Commit})
		case kind == record.ControlAbort:
			return apply(machine.Record{Producer: producer, Control: machine.Abort})
		}
		return nil
	})
}

// end appends a marker for each open transaction of a replica that is being filled.
func (o *outcomes) end(log *commitlog.Log, fill *replica.Fill) error {
	open := log.Producers().OpenTransactions()
	slices.SortFunc(open, func(a, b commitlog.OpenTransaction) int { return cmp.Compare(a.Producer, b.Producer) })

	for _, t := range open {
		// The mirror brings the marker, or else the leader aborts the transaction.
		if mirroring.IsMirrored(t.Producer) || log.Options().Standby {
			continue
		}

		kind := record.ControlAbort
		if o.committing[t.Producer] {
			kind = record.ControlCommit
		}

		var b record.Builder
		end := log.Bounds().End
		b.Reset(nil, record.BuilderOptions{
			BaseOffset:    end,
			LeaderEpoch:   log.EpochAt(end - 1),
			Control:       true,
			Transactional: true,
			Producer:      &record.Producer{ID: t.Producer, Epoch: t.Epoch, Sequence: record.NoSequence},
		})
		b.AppendEndTxn(o.at.UnixMilli(), kind, max(0, t.Coordinator))

		marker, err := b.Finish()
		if err == nil {
			err = fill.Append(marker)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
