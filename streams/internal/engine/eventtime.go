package engine

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// timekeeper hosts the machine of event time for a session. Only the thread's goroutine uses it, apart from currentPlan.
type timekeeper struct {
	poller  *eventtime.Poller
	results chan poll // has room for the one poll that is running
	// tasks has the time of each active task.
	tasks []*eventtime.Task
	// aligns says that the application's tasks write each other's input.
	aligns bool

	mu       sync.Mutex // guards what follows
	plan     *eventtime.Plan
	upstream []*task.Topology // that plan was made for
}

// poll is a snapshot with the plan that it was read for.
type poll struct {
	plan     *eventtime.Plan
	snapshot *eventtime.Snapshot
}

// startTime prepares the session's timekeeper, and returns the plan for its tasks.
func (s *session) startTime() *eventtime.Plan {
	plan, o := s.currentPlan(), &s.in.o
	s.time.poller = eventtime.NewPoller(plan, o.CommitInterval.Milliseconds(), o.BacklogCommitInterval.Milliseconds())
	s.time.results = make(chan poll, 1)
	s.time.aligns = len(plan.Written()) > 0
	return plan
}

// currentPlan returns the plan with the writers as they are now. It is safe for concurrent use.
func (s *session) currentPlan() *eventtime.Plan {
	var upstream []*task.Topology
	if s.in.o.Upstream != nil {
		upstream = s.in.o.Upstream()
	}

	k := &s.time
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.plan == nil || !slices.Equal(upstream, k.upstream) {
		k.plan, k.upstream = s.in.o.Topology.Plan(s.topics.sizes, upstream), upstream
	}
	return k.plan
}

// checkWriters asks for a new session if another application has begun to write a source, because the clocks would not wait
// for it.
func (s *session) checkWriters() error {
	for _, topic := range s.currentPlan().Written() {
		if !slices.Contains(s.env.Plan.Written(), topic) {
			return restartError{fmt.Errorf("another application now writes topic %s", topic)}
		}
	}
	return nil
}

// endPoll gives the tasks the result of a poll that has ended.
func (s *session) endPoll() {
	select {
	case p := <-s.time.results:
		s.time.poller.End(time.Now().UnixMilli(), s.time.tasks, p.plan, p.snapshot)
	default:
	}
}

// beginPoll starts the next poll if it is due.
func (s *session) beginPoll() {
	at, needed := s.time.poller.Due(s.time.tasks)
	if !needed {
		return
	}

	// A poll that seems far off is the work of a wall clock that has gone back.
	now := time.Now().UnixMilli()
	if now < at && at-now <= eventtime.MaxPollDelay {
		return
	}

	s.time.poller.Begin(now, s.time.tasks)
	s.running.Go(func() {
		plan := s.currentPlan()
		s.time.results <- poll{plan, s.in.readSnapshot(s.ctx, plan)}
		cadence.Wake(s.wake)
	})
}

// checkTime notes what holds a task back. It returns an error if that has lasted for long, and may last until somebody acts.
func (s *session) checkTime(sl *slot) error {
	before := sl.time
	sl.time = s.time.poller.Check(time.Now().UnixMilli(), sl.task.Time, s.time.tasks, sl.task.HasTimers(task.EventTime))
	if !sl.time.Stalled {
		return nil
	}

	if !before.Stalled {
		s.warn("streams_clock_held", "a task waits for the writers of its input",
			"task", sl.id, "topic", sl.time.Topic, "cause", sl.time.By)
	}
	return errors.New("event time does not advance: " + sl.time.By)
}

// slowestFirst sorts the active tasks by their subtopology, and then by their event time.
func (s *session) slowestFirst() {
	slices.SortFunc(s.active, func(a, b *slot) int {
		return cmp.Or(cmp.Compare(a.id.Subtopology, b.id.Subtopology), cmp.Compare(a.task.EventTime(), b.task.EventTime()))
	})
}

// hasMore reports whether a task that has just processed n records is about to process more. One that waits for a fetch
// counts while its broker answers. Otherwise the others would get ahead by a whole response each time.
func (sl *slot) hasMore(n int) bool {
	if n > 0 {
		return sl.lag() > 0
	}

	return slices.ContainsFunc(sl.inputs, func(in *input) bool {
		return in.Empty() && in.last.Next < min(in.last.End, in.limit) && time.Since(in.last.At) < freshness
	})
}

// yieldsTo reports whether a writer should leave its turn to a slower one, which may be nil. It does so only until the next tick.
func (s *session) yieldsTo(sl, slower *slot) bool {
	return slower != nil && slower.id.Subtopology == sl.id.Subtopology && sl.lastTurn == s.ticks &&
		sl.task.EventTime() > slower.task.EventTime() && sl.task.Time.FeedsReaders()
}

// newSent returns a Sent for each repartition topic. Without transactions, readers get records before their commit, so there is
// none.
func (s *session) newSent() []*eventtime.Sent {
	if s.in.o.AtLeastOnce {
		return nil
	}
	return s.in.o.Topology.NewSent(s.topics.sizes, s.spanRecords)
}

// forgetSent must be called before a task that has just been created starts to write a repartition topic.
func (s *session) forgetSent(sl *slot) error {
	p := s.producer
	if len(p.sent) == 0 || !p.writer.InTransaction() || !sl.task.Time.FeedsReaders() {
		return nil
	}

	if err := p.flush(); err != nil {
		return err
	}

	for _, sent := range p.sent {
		sent.Forget()
	}
	return nil
}

// shareCommit tells the readers of each repartition topic what a commit has written.
func (s *session) shareCommit() {
	for _, sent := range s.producer.sent {
		sent.Share(s.time.tasks, s.topics.sizes)
	}
}

func (s *session) reportLate(late task.LateRecord) {
	s.in.warnings.warnOfRecord(s.log, "streams_late_records", "a record is late, so the results lack it", late.String)
	if s.in.o.OnLate != nil {
		s.in.o.OnLate(late)
	}
}

func (s *session) reportDoubt(event, message string, facts func() string) {
	s.in.warnings.warnOfRecord(s.log, event, message, facts)
}

func (s *session) reportTimeAhead(id task.RecordID, timestamp int64) {
	s.in.warnings.warnOfRecord(s.log, "streams_time_ahead", "a record is too far in the future to move a clock", func() string {
		return fmt.Sprintf("the record in %s has the time %s", id, eventtime.Format(timestamp))
	})
}
