package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// source copies each result of Poll to Kafka as a whole, before the next.
type source struct {
	*Task
	stop, work    context.Context
	producer      *producer
	closeProducer func()
	publisher     *publisher // nil without a frontier
	checkedAt     time.Time  // when it last looked whether it can have one
	tables        *tableTopics
	offsets       *SourceOffsets
	positions     *store.Positions
	signals       *signals
	batch         []kgo.Record // for reuse
}

func (t *Task) runSource(stop, work context.Context, plugin connect.Source) (err error) {
	s := &source{Task: t, stop: stop, work: work, closeProducer: func() {}, tables: newTableTopics(t)}
	if err := s.replaceProducer(); err != nil {
		return err
	}
	defer func() { s.closeProducer() }()
	// An outdated task that took its transactional id after the fencing round must not write.
	if err := t.Verify(stop); err != nil {
		return err
	}
	if s.offsets, err = OpenSourceOffsets(stop, t.Spec, t.Offsets, t.OwnOffsets); err != nil {
		return KafkaError(err)
	}
	defer s.offsets.Close()
	if s.positions, err = s.offsets.Read(stop); err != nil {
		return KafkaError(err)
	}
	restoreID, err := currentRestore(stop, t.Spec)
	if err != nil {
		return err
	}
	if err := t.Offsets.ContinueIn(stop, t.Spec.Name, restoreID); err != nil {
		return err
	}
	if s.signals, err = openSignals(stop, t, s.positions); err != nil {
		return err
	}
	defer s.signals.close()

	if s.publisher, err = openPublisher(stop, s.producer); err != nil {
		return err
	}
	s.checkedAt = time.Now()
	if s.publisher != nil {
		defer func() { s.publisher.close(stop, work, err) }()
	}

	defer func() {
		if len(t.Session.held) == 0 {
			err = errors.Join(err, t.Session.Close())
		}
	}()
	env := connect.SourceEnv{
		Env:      t.env(),
		Offset:   s.positions.Get,
		Progress: t.Observer.Progress,
		Signals:  s.signals.take,
		Restored: restoreID != "",
	}
	if err := t.reportIfSlow(errSlowStart, func() error { return t.Session.open(stop, plugin, env) }); err != nil {
		return err
	}

	t.Observer.Started()
	for err == nil && stop.Err() == nil {
		if err = s.step(); err == nil {
			err = s.checkFrontier()
		}
	}
	return err
}

// checkFrontier ends an attempt without a frontier once the next can have one. Only a new task names all its tables.
func (s *source) checkFrontier() error {
	if s.publisher != nil || time.Since(s.checkedAt) < frontierCheckInterval {
		return nil
	}

	s.checkedAt = time.Now()
	if !s.hasFrontier() || s.checkFrontierTopic(s.stop) != nil {
		return nil
	}
	return connect.Retriable(errors.New("the task starts again, because it can now publish its frontier"))
}

// replaceProducer opens a new producer. One that has failed a record is of no further use.
func (s *source) replaceProducer() error {
	p, err := openProducer(s.stop, s.Task)
	if err != nil {
		return err
	}
	s.closeProducer()

	stop := context.AfterFunc(s.work, p.writer.Close) // some of the library's requests end only with their client
	s.producer = p
	s.closeProducer = func() {
		stop()
		p.writer.Close()
	}
	return nil
}

// step copies and acknowledges one result of Poll, or what an earlier attempt has left of one.
func (s *source) step() (err error) {
	task, records := s.Session.task, s.Session.held
	began := time.Now()
	if len(records) == 0 {
		records, err = task.Poll(s.Session.ctx)
	}
	if err != nil {
		return err
	}

	// The task is asked even without a publisher, so that it can forget its events.
	var reported *report
	if reporter, ok := task.(connect.FrontierReporter); ok {
		reported = &report{Frontier: reporter.Frontier(), polledAt: began}
	}
	if err := s.tables.declare(s.work, reported, s.publisher); err != nil {
		return err
	}
	if s.publisher == nil {
		reported = nil
	}

	if len(records) == 0 && reported != nil {
		reported.Boundary = 0
		return s.publisher.commit(s.work, nil, nil, reported)
	}
	if len(records) == 0 {
		return nil
	}

	holder, holds := task.(connect.Holder)
	_, takesSignals := s.Spec.Plugin.(connect.Signaler)
	if holds && !takesSignals && !s.Spec.ExactlyOnce {
		s.Session.held = records
		err = s.copyHeld(holder)
	} else {
		err = s.copy(records, reported)
	}

	if acknowledger, ok := task.(connect.Acknowledger); ok && err == nil {
		return acknowledger.Acknowledge(s.work)
	}
	return err
}

// copy converts all records first, so that a bad one or an outage of the registry leaves no transaction open.
// reported is nil without a frontier.
func (s *source) copy(records []connect.Record, reported *report) error {
	s.batch = slices.Grow(s.batch[:0], len(records))
	batch, boundary := s.batch, 0
	for i := range records {
		r := &records[i]
		if r.Topic == "" {
			continue
		}
		out := &batch[:len(batch)+1][len(batch)]
		replaced := s.Spec.ReplacedNulls()
		kept, err := s.convert(*r, out)
		if kept && err == nil {
			kept, err = s.tables.admit(s.work, r, out, reported)
		}
		reported.note(r, kept, err)
		if s.Spec.ReplacedNulls() > replaced {
			reported.noteReplacedNull(r)
		}
		if bad := badRecord(err); bad != nil {
			l := sourceLoss(records, i)
			if err = s.tolerate(s.stop, l, bad); err == nil {
				s.skipped(l.Position, bad, r.Key, r.Value)
			}
		} else if kept {
			batch = batch[:len(batch)+1]
		} else if err == nil {
			s.Observer.Filtered()
		}
		if err != nil {
			return err
		}
		if reported != nil && i < reported.Boundary {
			boundary = len(batch)
		}
	}
	commits, err := s.positions.Records(s.signals.markHandled(offsetsOf(records)))
	if err != nil {
		return err
	}
	if err := s.offsets.Verify(s.work); err != nil {
		return err
	}
	if reported != nil {
		reported.Boundary = boundary
		err = s.publisher.commit(s.work, batch, commits, reported)
	} else if s.Spec.ExactlyOnce {
		err = s.producer.transact(s.work, batch, commits)
	} else if err = s.producer.write(s.work, batch); err == nil {
		err = KafkaError(s.offsets.primary.Write(s.work, commits))
	}
	if err != nil {
		return err
	}

	s.Observer.Copied(len(batch))
	clear(batch)
	return s.tables.written(s.work)
}

func (s *source) convert(r connect.Record, out *kgo.Record) (kept bool, err error) {
	if kept, err := applyTransforms(s.Spec, &r); !kept {
		return false, err
	}
	if err := s.retry(s.stop, func() error { return encode(s.work, s.Spec, &r, out) }); err != nil {
		return false, err
	}
	return true, s.producer.checkSize(out)
}

func offsetsOf(records []connect.Record) (offsets []store.Offset) {
	for i := range records {
		if r := &records[i]; r.SourceOffset != nil {
			offsets = appendOffset(offsets, store.Offset{Partition: r.SourcePartition, Offset: r.SourceOffset})
		}
	}
	return offsets
}

// appendOffset replaces the last offset if it has the same partition, which saves encoding each one.
func appendOffset(offsets []store.Offset, o store.Offset) []store.Offset {
	sameScalar := func(a, b any) bool {
		switch a.(type) {
		case nil, string, bool, int, int32, int64:
			return a == b
		}
		return false
	}
	if last := len(offsets) - 1; last >= 0 && maps.EqualFunc(offsets[last].Partition, o.Partition, sameScalar) {
		offsets = offsets[:last]
	}
	return append(offsets, o)
}

// sourcePosition describes where a record came from, by the next offset of its poll if it has none of its own.
func sourcePosition(records []connect.Record, i int) (position string, hasOffset bool) {
	partition, _ := store.PartitionID(records[i].SourcePartition)
	for before, r := range records[i:] {
		if id, _ := store.PartitionID(r.SourcePartition); r.SourceOffset == nil || id != partition {
			continue
		}
		offset, _ := store.PartitionID(r.SourceOffset)
		if before > 0 {
			return fmt.Sprintf("source partition %s, number %d in the batch up to offset %s", partition, i+1, offset), true
		}
		return fmt.Sprintf("source partition %s, offset %s", partition, offset), true
	}
	return "source partition " + partition, false
}
