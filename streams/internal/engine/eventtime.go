package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	// A session reads the bounds once in a commit interval. It begins at minPollDelay while a record waits for them, and
	// slows down to maxPollDelay while nothing changes.
	minPollDelay = 5 * time.Millisecond
	maxPollDelay = time.Second
	// holdTime is how long a bound may keep a task waiting without moving, before that counts as a stall.
	holdTime = 30 * time.Second
)

// boundPoller gives a session's tasks the bounds of their inputs. Only the thread's goroutine uses it.
type boundPoller struct {
	results chan *poll // has room for the one poll that is running
	running bool
	began   time.Time
	repeats int // polls since a record was processed or a bound has changed

	latest map[string]bound
	err    error // of the latest poll
}

// poll is one reading of the bounds.
type poll struct {
	marks  map[*slot]task.Mark
	bounds map[string]bound
	err    error
}

// findWriters returns the writers of the sources as they are now.
func (s *session) findWriters() map[string]task.Writers {
	var others []*task.Topology
	if s.in.o.Upstream != nil {
		others = s.in.o.Upstream()
	}

	return s.in.o.Topology.FindWriters(s.topics.sizes, others)
}

// checkWriters asks for a new session if another application has begun to write a source, because the tasks would not wait
// for it.
func (s *session) checkWriters() error {
	for topic := range s.findWriters() {
		if _, known := s.env.Writers[topic]; !known {
			return restartError{fmt.Errorf("another application now writes topic %s", topic)}
		}
	}

	return nil
}

// pollBounds hands out the result of a poll that has ended, and starts the next one when it is due.
func (s *session) pollBounds() {
	p := &s.poller
	select {
	case result := <-p.results:
		s.takeBounds(result)
	default:
	}

	if s.processed > 0 {
		p.repeats = 0
	}
	if p.running || len(s.env.Writers) == 0 || time.Since(p.began) < s.pollDelay() {
		return
	}

	next := &poll{marks: map[*slot]task.Mark{}}
	mayLead := false
	for _, sl := range s.active {
		if sl.task.NeedsBounds() {
			next.marks[sl] = sl.task.Mark()
		}
		mayLead = mayLead || sl.lag() > recordsPerTurn && len(s.boundedSinks(sl)) > 0
	}
	if len(next.marks) == 0 && !mayLead {
		return
	}

	p.running = true
	p.began = time.Now()
	s.running.Go(func() {
		next.bounds, next.err = s.in.readBounds(s.ctx, s.currentWriters())
		p.results <- next
		cadence.Wake(s.wake)
	})
}

func (s *session) pollDelay() time.Duration {
	delay := s.in.o.CommitInterval
	if slices.ContainsFunc(s.active, func(sl *slot) bool { return sl.task.Blocked() }) {
		delay = minPollDelay
	}

	return min(delay<<min(s.poller.repeats/2, 10), maxPollDelay)
}

// currentWriters returns the writers of the topics that had some when the session began. It is safe for concurrent use.
func (s *session) currentWriters() map[string]task.Writers {
	if s.in.o.Upstream == nil {
		return s.env.Writers
	}

	now := s.findWriters()
	current := map[string]task.Writers{}
	for topic, before := range s.env.Writers {
		current[topic] = task.Writers{} // nobody is left to wait for
		if writers := now[topic]; writers.Independent || !before.Independent {
			current[topic] = writers
		}
	}

	return current
}

func (s *session) takeBounds(result *poll) {
	p := &s.poller
	p.running = false
	p.err = result.err
	p.repeats++
	if result.err != nil {
		return
	}

	unchanged := func(a, b bound) bool { return a.slowest == b.slowest && maps.Equal(a.ends, b.ends) }
	if !maps.EqualFunc(p.latest, result.bounds, unchanged) {
		p.repeats = 0
	}
	for topic, b := range result.bounds {
		b.moved = p.latest[topic].moved
		if b.time > p.latest[topic].time {
			b.moved = time.Now()
		}
		result.bounds[topic] = b
	}
	p.latest = result.bounds

	for sl, mark := range result.marks {
		for _, in := range sl.inputs {
			b := result.bounds[in.Topic]
			if end, ok := b.ends[sl.id.Partition]; ok && in.Position < in.limit {
				in.SetBound(task.Bound{Time: b.time, End: end, Drained: b.drained, Idle: b.idle, Mark: mark})
			}
		}
	}
}

// hold is what keeps a task's event time back.
type hold struct {
	bound    int64
	by       string // empty if nothing does
	since    time.Time
	reported bool
}

// checkHold notes what holds a task back. It returns an error if that has lasted for long, and may last until somebody acts.
func (s *session) checkHold(sl *slot) error {
	in, bound := sl.task.Held()
	if in == nil || bound != sl.hold.bound || sl.hold.by == "" || sl.lag() > 0 && !sl.task.Blocked() {
		sl.hold = hold{bound: bound, since: time.Now()}
	}
	if in == nil {
		return nil
	}

	latest, known := s.poller.latest[in.Topic]
	switch {
	case s.poller.err != nil:
		sl.hold.by = s.poller.err.Error()
	case !known || latest.idle:
		sl.hold.by = "the next commit of the writers of topic " + in.Topic
		return nil
	default:
		sl.hold.by = latest.slowest.String()
	}

	// A watermark that rests at the end of its input is no fault.
	slowest := latest.slowest
	resting := s.poller.err == nil && latest.drained && slowest.clock > task.NoTime
	if resting || time.Since(sl.hold.since) < holdTime {
		return nil
	}

	stall := errors.New("event time does not advance: " + sl.hold.by)
	if !sl.hold.reported {
		sl.hold.reported = true
		s.warn("streams_clock_held", "a task waits for the writers of its input",
			"task", sl.id, "topic", in.Topic, "cause", sl.hold.by)
	}

	return stall
}

func (s *session) reportLate(late task.LateRecord) {
	s.in.warnings.warnOfRecord(s.log, "streams_late_records", "a record is late, so the results lack it", late.String)
	if s.in.o.OnLate != nil {
		s.in.o.OnLate(late)
	}
}

func (s *session) reportTimeAhead(id task.RecordID, timestamp int64) {
	s.in.warnings.warnOfRecord(s.log, "streams_time_ahead", "a record is too far in the future to move a clock", func() string {
		return fmt.Sprintf("the record in %s has the time %s", id, task.FormatTime(time.UnixMilli(timestamp)))
	})
}
