package engine

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// freshness is how recently a broker must have said that a partition has no more records, for it to count as idle.
const freshness = time.Second

// slot is a task that a session has been assigned. A goroutine restores its state. Then an active task runs, and a standby keeps
// following its changelogs.
type slot struct {
	id     task.ID
	role   Role
	cancel context.CancelFunc
	ended  chan struct{}

	restored atomic.Bool
	// The goroutine sets these before restored. The maps are by topic.
	starts        map[string]start
	changelogEnds map[string]int64 // the offset after the task's last record, or 0

	task     *task.Task // nil until it runs
	inputs   []*input
	time     eventtime.Status
	lastTurn int // the session's ticks at the task's last turn
	// viewOffsets are what the task of a pool commits. It has no inputs.
	viewOffsets []materialize.Offset
}

// input feeds a partition to a task.
type input struct {
	*task.Input
	cursor    *fetch.Cursor
	last      fetch.Batch // without its records
	stall     error
	committed int64
	limit     int64 // where bounded input ends, or math.MaxInt64
	// firstEnd is where the partition ended when the task started, or math.MaxInt64 until a broker has told.
	firstEnd int64
	// hasFetched says that it has got records.
	hasFetched bool
}

func (s *session) startSlot(id task.ID, role Role) {
	ctx, cancel := context.WithCancel(s.ctx)
	sl := &slot{id: id, role: role, cancel: cancel, ended: make(chan struct{})}
	s.slots[id] = sl
	go func() {
		defer close(sl.ended)
		if s.in.board.claim(ctx, id, role) != nil { // another thread may still have the local state
			return
		}
		defer s.in.board.release(id)
		if err := s.restore(ctx, sl); err != nil && ctx.Err() == nil {
			s.fail(err)
		}
		<-ctx.Done()
	}()
}

// stopSlot stops a task without committing it.
func (s *session) stopSlot(sl *slot) {
	if sl.task != nil {
		for _, in := range sl.inputs {
			in.cursor.Close()
		}
		sl.task.Close()
		s.active = slices.DeleteFunc(s.active, func(other *slot) bool { return other == sl })
		s.time.tasks = slices.DeleteFunc(s.time.tasks, func(other *eventtime.Task) bool { return other == sl.task.Time })
	}
	sl.cancel()
	<-sl.ended
	delete(s.slots, sl.id)
}

// restore runs in the slot's goroutine.
func (s *session) restore(ctx context.Context, sl *slot) (err error) {
	if sl.role == Standby {
		return s.runStandby(ctx, sl.id)
	}

	// First the offsets: the coordinator holds them back while the transaction of an earlier owner may still commit.
	if sl.starts, err = s.fetchStarts(ctx, sl.id); err != nil {
		return err
	}
	if err := s.checkSinks(ctx, sl); err != nil {
		return err
	}

	stores := s.subtopology(sl.id).Stores
	changelogs := make([]*changelog, len(stores))
	restoring, restoringCtx := errgroup.WithContext(ctx)
	for i, store := range stores {
		restoring.Go(func() (err error) {
			defer catchFailure(&err)
			changelogs[i], err = s.restoreStore(restoringCtx, sl, store)
			return err
		})
	}
	if err := restoring.Wait(); err != nil {
		return err
	}

	sl.changelogEnds = map[string]int64{}
	for _, c := range changelogs {
		sl.changelogEnds[c.topic] = min(max(s.written(sl, c.topic).end, c.afterLast), c.end)
	}

	sl.restored.Store(true)
	cadence.Wake(s.wake)
	return nil
}

func (s *session) restoreStore(ctx context.Context, sl *slot, store *task.Store) (*changelog, error) {
	r := s.in.restorer
	c, err := r.inspect(ctx, s.topics, store, sl.id.Partition)
	if err != nil {
		return nil, err
	}
	if err := s.checkChangelog(ctx, sl, c, false); err != nil {
		return nil, err
	}

	// Reading from the last commit on shows whether the state is ahead of the offsets. Usually only a transaction marker follows.
	if w := s.written(sl, c.topic); w.id == taskmeta.ShortID(c.position.TopicID) && w.end >= c.start {
		c.position.Offset = min(c.position.Offset, w.end)
	}

	c.clock.Store(committedClock(sl.ownOffsets()))
	if err := r.catchUp(ctx, c, Active); err != nil {
		return nil, err
	}

	return c, s.checkChangelog(ctx, sl, c, true)
}

// startRestoredTasks starts the active tasks whose state is ready. A pool keeps the thread until the session ends.
func (s *session) startRestoredTasks(ctx context.Context) (err error) {
	if len(s.active) == len(s.slots) {
		return nil
	}

	mustCommit := false
	for _, sl := range s.slots {
		if sl.task != nil || !sl.restored.Load() {
			continue
		}
		if sl.task, err = task.New(s.env, sl.id); err != nil {
			return err
		}
		if s.env.Topology.IsPool() {
			return s.runPool(ctx, sl)
		}
		if err := s.forgetSent(sl); err != nil {
			return err
		}
		for _, in := range sl.task.Inputs {
			sl.task.Resume(in, sl.starts[in.Topic].Offset)
			in.Fetched(in.Position, eventtime.UnknownEnd)
			limit, err := s.boundedLimit(in, sl.id.Partition)
			if err != nil {
				return err
			}
			cursor := s.fetcher.Open(s.topics.source(in.Topic), sl.id.Partition, in.Position, s.wake)
			sl.inputs = append(sl.inputs, &input{
				Input:     in,
				cursor:    cursor,
				last:      fetch.Batch{Next: in.Position},
				committed: -1,
				limit:     limit,
				firstEnd:  math.MaxInt64,
			})
		}
		sl.task.Touch() // so that a start at the end of a partition is committed
		s.active = append(s.active, sl)
		s.time.tasks = append(s.time.tasks, sl.task.Time)
		s.in.board.setRunning(sl.id)
		mustCommit = s.expectRepeats(sl) || mustCommit
	}

	if mustCommit {
		return s.commit()
	}
	return nil
}

// feed moves fetched records to the inputs of a task that are empty.
func (s *session) feed(sl *slot) error {
	for _, in := range sl.inputs {
		if in.Position >= in.limit {
			in.End()
		}
		if !in.Empty() || in.last.Next >= in.limit && !in.last.At.IsZero() {
			continue
		}
		batch := in.cursor.Take(recordsPerTurn)
		in.stall = batch.Stall
		if truncated, ok := errors.AsType[*fetch.TruncatedError](batch.Err); ok && truncated.Lost >= 0 {
			if err := s.rewind(sl, in, truncated); err != nil {
				return err
			}
			continue
		}
		if batch.Err != nil {
			return classifyFetch(batch.Err)
		}
		if batch.At.IsZero() {
			continue
		}
		in.firstEnd = min(in.firstEnd, batch.End)
		records := batch.Records
		if batch.Next > in.limit {
			records = slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Offset >= in.limit })
		}
		s.checkOrphans(sl, in, records)
		in.Add(records, min(batch.Next, in.limit), min(batch.End, in.limit))
		if batch.Gap {
			in.NoteGapBelow(batch.End) // compaction does not stop at the limit
		}
		in.last, in.last.Records = batch, nil
	}
	return nil
}

// rewind continues an empty input where its partition has lost records. A new session would start at the committed offset, and so
// skip the records that have taken their place.
func (s *session) rewind(sl *slot, in *input, truncated *fetch.TruncatedError) error {
	offset := min(truncated.Lost, in.last.Next)
	s.in.metrics.resets.Inc()
	s.warn("streams_offset_reset", "the partition has lost records, so the task continues with those that replace them",
		"topic", in.Topic, "partition", sl.id.Partition, "start", offset, "error", truncated)

	limit, err := s.boundedLimit(in.Input, sl.id.Partition)
	if err != nil {
		return err
	}

	in.cursor.Close()
	in.cursor = s.fetcher.Open(s.topics.source(in.Topic), sl.id.Partition, offset, s.wake)
	in.last = fetch.Batch{Next: offset}
	in.limit = limit
	in.Rewind(offset)

	sl.task.Touch()
	return s.commit()
}

// caughtUp reports whether a broker has just said that an input has no more records.
func (in *input) caughtUp() bool {
	return in.last.Next >= in.last.End && time.Since(in.last.At) < freshness
}

func (sl *slot) lag() (lag int64) {
	for _, in := range sl.inputs {
		lag += max(in.last.End-in.Position, 0)
	}
	return lag
}

// stall returns why one of the inputs cannot be fetched, or nil.
func (sl *slot) stall() (err error) {
	for _, in := range sl.inputs {
		err = cmp.Or(err, in.stall)
	}
	return err
}
