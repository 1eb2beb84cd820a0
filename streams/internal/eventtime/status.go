package eventtime

import (
	"fmt"
	"slices"
	"time"
)

// stallTime is how long a task may wait for something that does not move, before that counts as a stall.
const stallTime = 30_000

// Status says what keeps a record, a window or a timer of a task waiting.
type Status struct {
	// By is empty if nothing does.
	By string
	// Topic is the input that the task waits for, and Bound the time that its writers have proved, or NoTime.
	Topic string
	Bound int64
	// Stalled says that this has lasted for long, and may last until somebody acts.
	Stalled bool
}

// stall is where the awaited input stood, and since when.
type stall struct {
	input       *Input
	bound, work int64
	since       int64
}

// Blocked reports whether the next record waits for a table.
func (t *Task) Blocked() bool { return t.wait >= WaitTable }

// Check pauses or resumes one of the thread's tasks, and returns its status. usesTimers says that it has timers in event time.
func (p *Poller) Check(now int64, t *Task, tasks []*Task, usesTimers bool) Status {
	p.checkLead(now, t, tasks)

	in := t.heldBy(usesTimers)
	if in == nil {
		t.stall = stall{}
		return Status{By: t.lead.pausedBy, Bound: NoTime}
	}

	w := p.latest[in.Topic]
	present := stall{input: in, bound: in.frontier.time, since: t.stall.since}
	if t.Blocked() && w != nil {
		present.work = w.work + in.Position + t.waiting.Position
	}
	if present != t.stall || !t.Blocked() && slices.ContainsFunc(t.inputs, (*Input).hasBacklog) {
		present.since = now
	}
	t.stall = present

	by, mayLast := t.describeWait(in, w)
	return Status{By: by, Topic: in.Topic, Bound: in.frontier.time, Stalled: mayLast && now-present.since >= stallTime}
}

// heldBy returns the input that keeps a record, a window or a timer waiting, or nil.
func (t *Task) heldBy(usesTimers bool) (by *Input) {
	if t.Blocked() {
		return t.awaited.table
	}

	seen := int64(NoTime)
	for _, in := range t.inputs {
		if in.rule.ahead {
			continue
		}

		seen = max(seen, in.time)
		if in.rule.written && (by == nil || in.frontier.limit(t.newest) < by.frontier.limit(t.newest)) {
			by = in
		}
	}

	usesTime := usesTimers || slices.ContainsFunc(t.clocks, func(c *Clock) bool { return c.kind == EventTime })
	if by == nil || !usesTime || by.frontier.limit(t.newest) >= seen {
		return nil
	}
	return by
}

// describeWait says what an input waits for, and whether that may need somebody to act. w is nil before the first poll.
func (t *Task) describeWait(in *Input, w *writers) (by string, mayLast bool) {
	switch {
	case t.wait == WaitGrace:
		grace := time.Duration(t.awaited.Grace) * time.Millisecond
		return fmt.Sprintf("the grace period of %s for updates in topic %s", grace, in.Topic), false
	case w != nil && w.err != nil:
		return w.err.Error(), true
	case t.Blocked() && oldestOf(t.awaited.holders) <= t.waiting.head.time:
		return "a record of topic " + in.Topic + " that an operator holds until a later one arrives", true
	case t.Blocked() && (w == nil || w.time == EndOfTime):
		return "the end of topic " + in.Topic + ", which an open transaction may hold back", true
	case w == nil || w.time == EndOfTime:
		return "the next commit of the writers of topic " + in.Topic, false
	}

	// A clock that rests at the end of its input is no fault, unless the other partitions have left its records far behind.
	resting := !t.Blocked() && w.drained && w.slowest.clock > NoTime && in.time <= w.slowest.held+w.slowest.delay
	return w.slowest.String(), !resting
}
