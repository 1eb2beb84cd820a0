package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/record"
)

// slowLoad is when a load is worth a line in the log: clients have waited for it.
const slowLoad = time.Second

// load replays the log into a new machine. The shard makes decisions again once all
// of it is read.
func (s *shard[M]) load(ctx context.Context) {
	select {
	case s.c.loading <- struct{}{}:
		defer func() { <-s.c.loading }()
	case <-ctx.Done():
		return
	}
	begun := time.Now()
	s.rolled.Store(false)
	s.p.OnRoll(s.onRoll)
	l := loader[M]{s: s, m: s.c.create(), restored: s.restore()}
	if err := l.run(ctx); err != nil {
		s.notLoaded(ctx, err)
		return
	}
	s.mu.Lock()
	if s.phase == loading {
		s.phase = active
	}
	s.mu.Unlock()
	if s.refusal == nil {
		s.retry.Reset()
	}
	took := time.Since(begun)
	s.c.loads.Observe(took.Seconds())
	level := slog.LevelDebug
	if took >= slowLoad {
		level = slog.LevelInfo
	}
	s.logger().Log(ctx, level, "loaded a shard", "event", "coordinator_loaded", "records", l.records, "end_offset", l.offset, "took_ms", took.Milliseconds())
}

// restore returns the restore that the shard's log comes from, or nil. A topic that was created later has low epochs.
func (s *shard[M]) restore() *points.Restored {
	restored := s.c.image.Load().Backup().Restored
	if restored == nil || s.epoch < restored.LeaderEpoch {
		return nil
	}

	return restored
}

// notLoaded decides what becomes of a shard whose log could not be read. What may
// pass is tried again.
func (s *shard[M]) notLoaded(ctx context.Context, err error) {
	s.drop(code.NotCoordinator)
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != loading {
		return
	}
	disk := errors.Is(err, code.KafkaStorageError) || errors.Is(err, errDamaged)
	if disk && s.retry.Last() == 0 {
		s.logger().Error("a shard cannot be loaded, because the disk does not read its log; trying again", "event", "coordinator_load_failed", "error", err)
	}
	if disk || errors.Is(err, code.NotLeaderOrFollower) || errors.Is(err, code.OffsetOutOfRange) {
		s.retryAt = s.backOff(s.c.cfg.Now())
		return
	}
	s.phase = broken
	s.logger().Error("a shard cannot be loaded: what it keeps has no coordinator until another replica leads the partition or its log is repaired", "event", "coordinator_load_failed", "error", err)
}

// loader is one replay of the log.
type loader[M hosted] struct {
	s       *shard[M]
	m       M
	offset  int64 // the next to read
	records int
	bytes   int64
	skipped bool // lost records were left out
	// restored is nil unless the log comes from a restore point.
	restored *points.Restored
}

func (l *loader[M]) run(ctx context.Context) (err error) {
	defer caught(&err)
	if err := l.read(ctx); err != nil {
		return err
	}
	s := l.s
	s.m, s.rand, s.end, s.written = l.m, newRand(), l.offset, l.bytes
	s.snapshot.due = l.skipped // the damage would keep the log from being compacted or copied, until its start moves past it
	now := s.c.cfg.Now()
	out, err := s.m.Loaded(machine.Env{Now: now, Rand: s.rand, Image: s.c.image.Load(), Epoch: s.epoch})
	if err == nil {
		s.apply(out, now)
	}
	return err
}

// read replays the log up to its present end.
func (l *loader[M]) read(ctx context.Context) error {
	if err := l.s.checkLeading(); err != nil {
		return err
	}
	start, end := l.s.p.Bounds()
	for l.offset = start; l.offset < end; {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		l.s.mu.Lock()
		gone := l.s.phase == ended
		l.s.mu.Unlock()
		if gone {
			return code.NotLeaderOrFollower
		}
		before := l.offset
		err := l.s.p.Read(l.offset, l.s.c.cfg.LoadBytes, l.take)
		if errors.Is(err, code.OffsetOutOfRange) && l.records == 0 {
			if now, _ := l.s.p.Bounds(); now > before { // it was shortened in the meantime
				l.offset = now
				continue
			}
		}
		if lost, ok := errors.AsType[*lostRecords](err); ok {
			l.skip(lost)
			continue
		}
		if err != nil {
			return fmt.Errorf("read at offset %d: %w", before, err)
		}
		if l.offset == before {
			return code.Errorf(code.KafkaStorageError, "the log returns nothing at offset %d, before its end at %d", before, end)
		}
	}
	return nil
}

// skip leaves out records whose loss an operator has accepted.
func (l *loader[M]) skip(lost *lostRecords) {
	l.s.logger().Error("a damaged part of the log is left out; what the shard keeps may be older than what was acknowledged",
		"event", "coordinator_records_lost", "from_offset", l.offset, "to_offset", lost.next, "error", lost)

	if m, ok := any(l.m).(interface{ SkipLost(records int64) }); ok {
		m.SkipLost(lost.next - l.offset)
	}
	l.offset, l.skipped = lost.next, true
}

func (l *loader[M]) take(batches []byte) error {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return err
		}
		if err := b.Validate(record.FromReplica); err != nil {
			return err
		}
		var producer *machine.Producer
		if b.IsTransactional() {
			producer = &machine.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
		}
		from := l.offset
		inherited := l.restored != nil && b.LeaderEpoch() < l.restored.LeaderEpoch
		err = b.Each(l.s.c.cfg.Codecs, record.OutputLimit(l.s.c.cfg.BatchBytes), func(r record.Record) error {
			if r.Offset < from {
				return nil
			}
			l.records++
			if b.IsControl() {
				return l.control(r, producer)
			}
			return l.m.Apply(machine.Record{Key: r.Key, Value: r.Value, Producer: producer, Inherited: inherited})
		})
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
		}
		l.offset = b.NextOffset()
		l.bytes += int64(len(b))
		batches = rest
	}
	return nil
}

// control applies the end of a transaction. Other control records mean nothing to a
// machine.
func (l *loader[M]) control(r record.Record, producer *machine.Producer) error {
	t, err := record.ParseControl(r.Key)
	if err != nil || producer == nil {
		return err
	}
	switch t {
	case record.ControlCommit:
		return l.m.Apply(machine.Record{Producer: producer, Control: machine.Commit})
	case record.ControlAbort:
		return l.m.Apply(machine.Record{Producer: producer, Control: machine.Abort})
	}
	return nil
}
