package engine

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/backlog"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/streams/internal/group"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// choreInterval is how often repartition topics are trimmed, and the sizes of the sources checked.
	choreInterval = 30 * time.Second
	// stopTimeout is how long a thread that is stopped tries to commit.
	stopTimeout = 5 * time.Second
	// recordsPerTurn is how many records a task processes before the next one has its turn.
	recordsPerTurn = 256
	inputBytes     = 256 << 10 // from one partition at a time
)

// session is a thread's membership in the group, with its producer and its tasks. Only the thread's goroutine uses it.
type session struct {
	*thread
	topics      *topics
	env         *task.Env
	storage     task.Storage
	member      *group.Member
	coordinator *member.Coordinator // of the group; only confirmSizes uses it
	producer    *producer
	fetcher     *fetch.Fetcher
	time        timekeeper
	watchdog    *watchdog
	trimmer     trimmer
	spanRecords int64 // see backlog.Span
	// latestTopics has the sources and the written topics as the last chore has seen them.
	latestTopics atomic.Pointer[topics]

	// ctx outlives the application's context by the last commit. fail ends it.
	ctx     context.Context
	fail    context.CancelCauseFunc
	running sync.WaitGroup
	wake    chan struct{} // signals an assignment, records, or a task that is restored

	assigned   int // the version of the assignment that slots reflects
	slots      map[task.ID]*slot
	active     []*slot // the slots whose tasks are running
	lastCommit time.Time
	processed  int // records since then
	ticks      int
	// poolFailures are the offsets of the views that have ended the last run of a pool.
	poolFailures []materialize.Offset
}

func (t *thread) runSession(ctx context.Context) (err error) {
	in := t.in
	s := &session{thread: t, wake: make(chan struct{}, 1), slots: map[task.ID]*slot{}, lastCommit: time.Now()}
	if s.topics, err = in.prepareTopics(ctx); err != nil {
		return err
	}
	s.latestTopics.Store(s.topics)
	s.spanRecords = backlog.Span(ctx)
	s.ctx, s.fail = context.WithCancelCause(context.WithoutCancel(ctx))
	defer s.fail(nil)
	defer context.AfterFunc(ctx, func() {
		backoff.Sleep(s.ctx, stopTimeout)
		s.fail(ctx.Err())
	})()

	// A join blocks its connection, and commits must get through meanwhile.
	memberClient, err := in.connect("", kgo.ClientID(t.name))
	if err != nil {
		return err
	}
	defer memberClient.Close()
	o := in.o.Group
	o.Client, o.Topology, o.Sizes, o.Changed, o.Logger = memberClient, in.o.Topology, s.topics.sizes, s.wake, t.log
	o.Process, o.Name = in.identity.id, t.name
	s.member = group.NewMember(o)
	s.coordinator = member.NewCoordinator(in.admin, in.o.Topology.ApplicationID)

	t.awaitStart("get a producer id")
	if s.producer, err = newProducer(ctx, s); err != nil {
		return err
	}

	t.awaitStart("join its group")
	s.fetcher = fetch.New(s.producer.writer.Client(), in.inputOptions(ctx))
	s.env = s.newEnv(ctx)
	s.watchdog = newWatchdog(s)

	// The member leaves last, so that nobody gets a task whose transaction is still open.
	memberCtx, leave := context.WithCancel(context.WithoutCancel(ctx))
	var membership sync.WaitGroup
	membership.Go(func() { s.fail(s.member.Run(memberCtx)) })
	defer membership.Wait()
	defer leave()
	defer s.close()
	s.running.Go(func() { s.fetcher.Run(s.ctx) })

	defer catchFailure(&err)
	if err = s.loop(ctx); err != nil && s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	return err
}

func (s *session) newEnv(ctx context.Context) *task.Env {
	in := s.in
	txn := in.db.Begin(in.budget.transaction)
	txn.LimitChanges(in.budget.changes)
	s.storage = task.Storage{DB: in.db, Txn: txn}

	return &task.Env{
		Context: ctx, Topology: in.o.Topology, Sizes: s.topics.sizes, Storage: &s.storage,
		Send:         s.producer.send,
		Partitions:   s.producer.partitions,
		Now:          func() int64 { return time.Now().UnixMilli() },
		OnDrop:       func(reason string) { in.metrics.dropped.WithLabelValues(reason).Inc() },
		OnBadRecord:  s.onBadRecord(ctx),
		OnWarning:    func(event, message, facts string) { s.warn(event, message, "cause", facts) },
		OnLoss:       func(l loss.Loss) error { return in.lose(ctx, l) },
		OnDoubt:      s.reportDoubt,
		OnLate:       s.reportLate,
		MaxTimeAhead: in.o.MaxTimeAhead.Milliseconds(),
		OnTimeAhead:  s.reportTimeAhead,
		Plan:         s.startTime(),
		Bounded:      in.o.Bounded,
	}
}

// close drops what is not committed.
func (s *session) close() {
	s.fail(nil)
	s.producer.close()
	for _, sl := range s.slots {
		s.stopSlot(sl)
	}
	s.running.Wait()
	s.storage.Txn.Close()
}

// loop processes records until ctx ends.
func (s *session) loop(ctx context.Context) error {
	ticks, chores := newPace(), time.NewTicker(choreInterval)
	defer ticks.Stop()
	defer chores.Stop()
	busy := make(chan struct{})
	close(busy)
	for ready := s.wake; ; {
		var err error
		select {
		case <-ready:
			ticks.hurry()
		case <-ticks.C:
			err = s.tick()
			ticks.note(s.isResting())
		case <-chores.C:
			s.doChores()
		case <-ctx.Done():
			return s.commit()
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
		if err != nil {
			return err
		}
		n, err := s.step(ctx)
		if err != nil {
			return err
		}
		if n > 0 {
			ready = busy
			continue
		}
		ready = s.wake
		s.fetcher.Starving()
		if s.in.o.Bounded {
			if done, err := s.finish(); done || err != nil {
				return err
			}
		}
	}
}

// step gives each task a turn, commits if that is due, and returns how many records were processed.
func (s *session) step(ctx context.Context) (total int, err error) {
	if err := s.applyAssignment(); err != nil {
		return 0, err
	}
	if err := s.startRestoredTasks(ctx); err != nil {
		return 0, err
	}

	s.endPoll()
	aligns := s.time.aligns
	if aligns {
		s.slowestFirst()
	}

	var slower *slot // the first task of the current subtopology that has more to do
	for _, sl := range s.active {
		if ctx.Err() != nil || aligns && s.yieldsTo(sl, slower) {
			continue
		}

		n, err := s.turn(sl)
		if err != nil {
			return 0, err
		}
		total += n

		if aligns && sl.hasMore(n) && (slower == nil || slower.id.Subtopology != sl.id.Subtopology) {
			slower = sl
		}
		if s.storage.Txn.Full() || s.commits.isFull(s.processed) || s.commitIsDue() {
			if err := s.commit(); err != nil {
				return 0, err
			}
		}
	}

	s.beginPoll()
	s.in.metrics.processed.Add(float64(total))
	return total, nil
}

// turn lets a task process some records, and returns how many.
func (s *session) turn(sl *slot) (int, error) {
	if err := s.feed(sl); err != nil {
		return 0, err
	}

	s.watchdog.begin(sl.id)
	defer s.watchdog.end()

	n, err := sl.task.Process(s.commits.room(recordsPerTurn, s.processed))
	s.processed += n
	sl.lastTurn = s.ticks
	return n, err
}

// commitIsDue reports whether it is time to commit. A backlog is more input than the thread processes in a CommitInterval.
func (s *session) commitIsDue() bool {
	o, elapsed := &s.in.o, time.Since(s.lastCommit)
	if elapsed < o.CommitInterval || elapsed >= o.BacklogCommitInterval || s.processed == 0 {
		return elapsed >= o.CommitInterval
	}
	var lag int64
	for _, sl := range s.active {
		if !sl.task.Time.Blocked() {
			lag += sl.lag()
		}
	}
	return float64(lag)*elapsed.Seconds() <= float64(s.processed)*o.CommitInterval.Seconds()
}

func (s *session) tick() error {
	s.ticks++
	processBallast.shrink()
	for _, sl := range s.active {
		// The end of bounded input closes the windows, whatever the wall clock says.
		s.watchdog.begin(sl.id)
		err := sl.task.Tick(func(i int) bool { return !s.in.o.Bounded && sl.inputs[i].caughtUp() })
		s.watchdog.end()
		if err != nil {
			return err
		}

		s.in.board.setProgress(sl, cmp.Or(sl.stall(), s.checkTime(sl)))
	}
	return nil
}

// applyAssignment stops and starts tasks as the group says.
func (s *session) applyAssignment() error {
	a := s.member.Assignment()
	if _, epoch := s.member.Identity(); epoch > 0 { // a spare member gets no assignment
		s.endStartup()
	}

	if a.Version == s.assigned {
		return nil
	}
	s.assigned = a.Version
	s.in.board.setEndpoints(a.Endpoints)
	roles := map[task.ID]Role{}
	for role, ids := range map[Role][]task.ID{Standby: a.Standby, Active: a.Active} {
		for _, id := range ids {
			if id.Subtopology >= len(s.env.Topology.Subtopologies) || id.Partition >= s.topics.sizes.Tasks(s.env.Topology, s.subtopology(id)) {
				return restartError{errors.New("a source topic has got more partitions")}
			}
			roles[id] = max(roles[id], role)
		}
	}
	if slices.ContainsFunc(s.active, func(sl *slot) bool { return roles[sl.id] != Active }) {
		if err := s.commit(); err != nil {
			return err
		}
	}
	changed := false
	for id, sl := range s.slots {
		if roles[id] != sl.role {
			s.stopSlot(sl)
			changed = true
		}
	}
	s.member.Applied(a)
	for _, id := range slices.SortedFunc(maps.Keys(roles), task.ID.Compare) {
		if s.slots[id] == nil {
			s.startSlot(id, roles[id])
			changed = true
		}
	}
	if changed {
		s.log.Info("got new tasks", "event", "streams_tasks_assigned", "active", taskNames(a.Active), "standby", taskNames(a.Standby))
	}
	return nil
}

func (s *session) subtopology(id task.ID) *task.Subtopology {
	return s.env.Topology.Subtopologies[id.Subtopology]
}

// commit makes the tasks' output, state and offsets durable together.
func (s *session) commit() (err error) {
	// The interval begins afterwards. Otherwise a commit that takes longer would be due again after one turn.
	defer func() { s.lastCommit = time.Now() }()
	defer func(processed int) { s.noteCommit(processed, err) }(s.processed)

	s.processed = 0
	for _, sl := range s.active {
		s.watchdog.begin(sl.id)
		err := sl.task.Flush()
		s.watchdog.end()
		if err != nil {
			return err
		}

		// Until the flush, caches may have had results of the repeated records.
		sl.task.Repeats = sl.task.Repeats && sl.hasOldInput()
	}
	if err := s.in.db.Err(); err != nil { // an operator may have recovered the panic of a failed read
		return err
	}
	s.storage.Txn.EndScans() // even if nothing has changed
	var changed []*slot
	written, err := s.producer.sendChanges()
	if err != nil {
		return err
	}
	for _, sl := range s.active {
		// Changes of state need an offset in their transaction, because that is what the group fences.
		if sl.task.Changed() || len(written) > 0 && len(s.subtopology(sl.id).Stores) > 0 {
			changed = append(changed, sl)
		}
	}
	if len(changed) == 0 {
		s.shareCommit()
		return nil
	}
	if err := s.flushWithinSizes(); err != nil {
		return err
	}
	if err := s.producer.commit(changed, written); err != nil {
		return err
	}
	for _, sl := range changed {
		sl.task.Committed()
		for _, in := range sl.inputs {
			in.committed = in.Position
			if in.Position >= 0 && in.Source.Pattern == nil {
				s.in.identity.noteCommit(in.Topic, sl.id.Partition)
			}
		}
	}
	s.shareCommit()
	s.in.metrics.commits.Inc()
	return s.commitState(written)
}

func taskNames(ids []task.ID) (names []string) {
	for _, id := range ids {
		names = append(names, id.String())
	}
	return names
}
