package coordinator

import (
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/record"
)

// batch encodes records. Its buffers are reused from one write to the next.
type batch struct {
	buf     []byte         // finished batches
	builder record.Builder // the batch in progress
	open    bool           // there is one
	// producer and control are those of the batch in progress: records of different
	// transactions cannot share one, and neither can the marker that ends one.
	producer *machine.Producer
	control  machine.Control
}

// append writes the records of the last decisions with one write.
func (s *shard[M]) append(now time.Time) error {
	if len(s.records) == 0 {
		return s.checkLeading()
	}
	s.batch.buf = s.batch.buf[:0]
	for i := range s.records {
		if err := s.encode(&s.records[i], now); err != nil {
			return err
		}
	}
	clear(s.records)
	s.records = s.records[:0]
	if cap(s.records) > 4096 {
		s.records = nil
	}
	return s.flush(now)
}

// encode adds r to the batch in progress, or to a new one if it does not fit there.
func (s *shard[M]) encode(r *machine.Record, now time.Time) error {
	b := &s.batch
	if b.open && (!b.takes(r) || b.builder.SizeWith(r.Key, r.Value, 1) > s.c.cfg.BatchBytes) {
		if err := b.finish(); err != nil {
			return err
		}
	}
	if !b.open {
		o := record.BuilderOptions{LeaderEpoch: s.epoch, Control: r.Control != machine.Data}
		if r.Producer != nil {
			o.Transactional, o.Producer = true, &record.Producer{ID: r.Producer.ID, Epoch: r.Producer.Epoch, Sequence: record.NoSequence}
		}
		b.builder.Reset(nil, o)
		b.open, b.producer, b.control = true, r.Producer, r.Control
	}
	switch r.Control {
	case machine.Commit:
		b.builder.AppendEndTxn(now.UnixMilli(), record.ControlCommit, r.Producer.Coordinator)
	case machine.Abort:
		b.builder.AppendEndTxn(now.UnixMilli(), record.ControlAbort, r.Producer.Coordinator)
	default:
		b.builder.Append(now.UnixMilli(), r.Key, r.Value)
	}
	return nil
}

// takes reports whether r may be in the same batch as the records before it.
func (b *batch) takes(r *machine.Record) bool {
	if r.Control != machine.Data || b.control != machine.Data {
		return false
	}
	return r.Producer == b.producer || r.Producer != nil && b.producer != nil && *r.Producer == *b.producer
}

func (b *batch) finish() error {
	done, err := b.builder.Finish()
	if err != nil {
		return err
	}
	b.buf = append(b.buf, done...)
	b.open = false
	return nil
}

// flush appends everything that was encoded to the log.
func (s *shard[M]) flush(now time.Time) error {
	b := &s.batch
	if b.open {
		if err := b.finish(); err != nil {
			return err
		}
	}
	if len(b.buf) == 0 {
		return nil
	}
	end, err := s.p.Append(b.buf, s.epoch, now)
	if err != nil {
		return err
	}
	s.end = end
	s.written += int64(len(b.buf))
	if b.buf = b.buf[:0]; cap(b.buf) > 1<<20 {
		*b = batch{}
	}
	s.accepted()
	return nil
}
