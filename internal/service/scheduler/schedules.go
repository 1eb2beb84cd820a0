package scheduler

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

// A session runs schedules in these steps:
//
//  1. It reads their partition to the end. The last record of each name is that schedule's state.
//  2. In a transaction, it appends each schedule that is due again, with its new progress.
//  3. It reads what others have appended between the two steps, committed or not. If that includes a record with one of the
//     names, it aborts. For example, it has read up to offset 7, a client removes the schedule at 7, and the copy lands at 8.
//     If the copy were committed, it would be the last record, and the schedule would be back.
//  4. It appends the jobs, and commits.
//  5. It does nothing more for schedules until it has read past its own records.
//
// So a committed copy always follows the record that it was made from. Step 3 also finds the copies of an earlier scheduler.
// A removal that lands after the copy is the last record, and the job was sent before it.

const (
	// maxUnread limits the offsets that step 3 is known to have to read. They pile up behind an open transaction.
	maxUnread = 10_000
	// loadPause is how long schedules wait after they could not be read.
	loadPause = 500 * time.Millisecond
)

// errOvertaken aborts a transaction in step 3.
var errOvertaken = errors.New("the schedule has changed meanwhile")

// refusedError aborts a transaction whose records the delay topic does not take.
type refusedError struct{ error }

// scheduling is the part of a session that runs schedules.
type scheduling struct {
	*timetable
	// caughtUp says that the last scan has reached the end of their partition, and started that one has ever done so.
	caughtUp, started bool
	written           int64 // the offset after the last copy, or the end of the partition when the session began
	pausedUntil       int64
	limit             int // of the schedules in the next transaction
	bytes             int // of those in the current one
}

func newScheduling() scheduling {
	return scheduling{timetable: newTimetable(), limit: maxTurnSchedules}
}

// scannedTo takes the last step of a scan of the schedules' partition.
func (s *scheduling) scannedTo(last fetch.Batch) {
	s.skipTo(last.Next)
	s.caughtUp = s.next >= max(last.End, s.written) && last.HighWatermark-s.next <= maxUnread
	s.started = s.started || s.next >= s.written
}

// readSchedules reads the schedules before the checkpoint, which only concerns delayed records.
func (s *session) readSchedules(ctx context.Context, checkpoint delay.Checkpoint) error {
	from, to, err := s.store.bounds(ctx, recurring.Partition)
	if err != nil {
		return err
	}
	if checkpoint.Start > to { // records were lost, so the cursor is going to start again at the beginning
		return nil
	}

	if from < checkpoint.Start {
		if err := s.readSchedulesIn(ctx, from, checkpoint.Start); err != nil {
			return fmt.Errorf("read the schedules: %w", err)
		}
	}

	s.scheduling.skipTo(checkpoint.Start)
	s.scheduling.written = to
	return nil
}

func (s *session) readSchedulesIn(ctx context.Context, from, to int64) error {
	select {
	case s.memory.replays <- struct{}{}:
		defer func() { <-s.memory.replays }()
	case <-ctx.Done():
		return ctx.Err()
	}

	reader, err := delays.NewReader(ctx, s.cl, s.topic.Name)
	if err != nil {
		return err
	}
	defer reader.Close()

	add := func(r *kgo.Record) error {
		if r.Offset >= to || !delays.IsSchedule(r) {
			return nil
		}
		return s.scheduling.add(r)
	}

	reader.Seek(recurring.Partition, from)
	for reader.Offset(recurring.Partition) < to {
		last, err := reader.Read(ctx, recurring.Partition, add)
		switch {
		case delays.IsTrimmed(err):
			s.scheduling = newScheduling()
		case err != nil:
			return err
		case last.Next < to && last.Next >= last.End:
			return fmt.Errorf("the partition ends at offset %d, before its checkpoint", last.End)
		}
	}

	return nil
}

// turnAt returns when runSchedules has something to do, unless a record arrives.
func (s *session) turnAt() int64 {
	sc := &s.scheduling
	if !sc.caughtUp || sc.next < sc.written {
		return never
	}

	return max(sc.turnAt(s.partitions[recurring.Partition].checkpoint.Start), sc.pausedUntil)
}

// runSchedules sends the jobs of the schedules that are due, in one transaction.
func (s *session) runSchedules(ctx context.Context) error {
	sc := &s.scheduling
	now := s.now()
	if now.UnixMilli() < s.turnAt() {
		return nil
	}

	turns := sc.take(now.UnixMilli(), s.partitions[recurring.Partition].checkpoint.Start, sc.limit)
	defer func() { sc.bytes = 0 }()

	messages, err := s.loadSchedules(ctx, turns)
	if errors.Is(err, errGone) {
		return cmp.Or(s.checkErasures(ctx), fmt.Errorf("read the schedules: %w", err))
	}
	if err != nil {
		sc.pausedUntil = s.now().Add(loadPause).UnixMilli()
		s.noteAside(fmt.Errorf("read the schedules: %w", err), s.now())
		return nil
	}

	err = s.commitTurns(ctx, turns, messages)
	refused, isRefused := errors.AsType[refusedError](err)
	switch {
	case err == nil:
		sc.limit = min(2*sc.limit, maxTurnSchedules)
		s.logMissedRuns(turns)
		return nil
	case isRefused && len(turns) > 1: // the others must not wait for the one that is at fault
		sc.limit = 1
	case isRefused:
		retryAt := s.now().Add(minRefusedWait)
		sc.postpone(turns[0].Name, retryAt.UnixMilli())
		s.noteAside(scheduleError(turns[0].Name, refused.error), retryAt)
	case !errors.Is(err, errOvertaken):
		return err
	}

	return s.store.abort(ctx)
}

// loadSchedules reads the records of some schedules again. Nobody could have them all in memory.
func (s *session) loadSchedules(ctx context.Context, turns []turn) ([]message, error) {
	var entries []entry
	for _, t := range turns {
		entries = append(entries, t.entry)
		s.scheduling.bytes += t.size()
	}

	if !s.claimMemory() {
		return nil, errors.New("the services' memory is used up")
	}
	return s.loader.read(ctx, recurring.Partition, entries)
}

// commitTurns does steps 2 to 4. messages has the record of each turn.
func (s *session) commitTurns(ctx context.Context, turns []turn, messages []message) error {
	var copies, jobs []*kgo.Record
	names := map[string]bool{}
	for i, t := range turns {
		names[t.Name] = true
		copies = append(copies, t.records(s.topic, messages[i])...)
		if t.run != 0 {
			jobs = append(jobs, t.job(s.topic, messages[i]))
		}
	}

	// Otherwise the checkpoint would only move with a delayed record in this partition, and the old copies would stay.
	p := s.partitions[recurring.Partition]
	before := p.checkpoint
	p.checkpoint = before.Advance(p.start(), delay.Mark{})

	err := s.commit(ctx, []*partition{p}, func(ctx context.Context) error {
		if err := s.appendAll(ctx, copies); err != nil {
			return err
		}
		if err := s.checkUnchanged(ctx, names, len(copies)); err != nil {
			return err
		}
		return s.appendAll(ctx, jobs)
	})
	if err != nil {
		p.checkpoint = before
	}
	return err
}

// appendAll writes records to the delay topic. It returns a refusedError unless all of them are taken.
func (s *session) appendAll(ctx context.Context, records []*kgo.Record) error {
	partitions := map[int32]bool{}
	for _, r := range records {
		s.store.append(ctx, r)
		partitions[r.Partition] = true
	}
	if err := s.store.producer.Flush(ctx); err != nil {
		return err
	}

	var refusal error
	for index := range partitions {
		refusal = cmp.Or(s.store.takeRefusal(s.topic.Name, index).Err, refusal)
		if index == recurring.Partition {
			s.scheduling.written = max(s.scheduling.written, s.store.handle(s.topic.Name).End(index))
		}
	}

	if refusal != nil {
		return refusedError{refusal}
	}
	return nil
}

// checkUnchanged is step 3. The session has just appended so many records with these names.
func (s *session) checkUnchanged(ctx context.Context, names map[string]bool, own int) error {
	from, to := s.scheduling.next, s.scheduling.written
	if to-from == int64(own) {
		return nil
	}

	found := 0
	err := s.loader.each(ctx, recurring.Partition, from, to, func(r *kgo.Record) {
		if names[delays.ScheduleName(r)] {
			found++
		}
	})
	if err != nil {
		return fmt.Errorf("look for changes of the schedules: %w", err)
	}

	if found != own {
		return errOvertaken
	}
	return nil
}

func (s *session) logMissedRuns(turns []turn) {
	for _, t := range turns {
		if t.run > t.Next {
			s.logger.Warn("a schedule has missed several of its times, and runs once for all of them",
				"event", "schedule_runs_missed", "schedule", t.Name, "first", humanize.Time(t.Next), "last", humanize.Time(t.run))
		}
	}
}
