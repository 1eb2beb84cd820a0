package eventtime

import (
	"maps"
	"slices"
)

const (
	// MaxPollDelay is the time between two polls while nothing changes.
	MaxPollDelay = 1000
	// minPollDelay is the least time between two polls for a record that waits.
	minPollDelay = 5
	// maxProbes limits the probes that wait for slow writers.
	maxProbes = 64
)

// Poller gives the tasks of one thread the proofs for their inputs.
type Poller struct {
	plan *Plan
	// The tasks' commit intervals: the usual one, and that during a backlog.
	interval, backlogInterval int64

	last    *probe // of the latest poll
	running bool
	repeats int // polls since something has changed

	probes  []*probe
	arrived map[string]*probe // the latest that has reached each table
	latest  map[string]*writers
	ends    map[string]Topic
	moved   map[string]int64 // when the time of each topic's writers was last seen to rise
}

// NewPoller returns a poller for tasks that commit at an interval, and at another while they have a backlog.
func NewPoller(plan *Plan, interval, backlogInterval int64) *Poller {
	return &Poller{
		plan:            plan,
		interval:        interval,
		backlogInterval: backlogInterval,
		last:            newProbe(moment{at: -MaxPollDelay}),
		arrived:         map[string]*probe{},
		moved:           map[string]int64{},
	}
}

// Due returns when the next poll should begin, and false if one is running or none is needed.
func (p *Poller) Due(tasks []*Task) (at int64, needed bool) {
	delay, needed := p.delay(tasks)
	return p.last.at + delay, needed && !p.running
}

// IsResting reports whether the tasks need nothing more often than at MaxPollDelay.
func (p *Poller) IsResting(tasks []*Task) bool {
	delay, needed := p.delay(tasks)
	return (!needed || delay == MaxPollDelay) && !slices.ContainsFunc(tasks, func(t *Task) bool { return t.lead.pausedBy != "" })
}

// delay returns the time between two polls. It grows while nothing changes.
func (p *Poller) delay(tasks []*Task) (delay int64, needed bool) {
	delay, repeats := p.interval, p.repeats
	for _, t := range tasks {
		needed = needed || t.needsProofs() || t.mayLead()
		if t.wait == WaitTable {
			delay = min(delay, max(p.interval/5, minPollDelay))
		}
		if t.expectsNews(p.last.poll) {
			repeats = 0
		}
	}
	return min(max(delay, 1)<<min(repeats/2, 10), MaxPollDelay), needed
}

// expectsNews reports whether the poll after one may help the task even if it finds the same: records have arrived since, or a
// short grace period runs.
func (t *Task) expectsNews(lastPoll int64) bool {
	switch t.wait {
	case WaitTable:
		return t.waiting.arrived() == never
	case WaitGrace:
		return t.awaited.Grace < 10*MaxPollDelay
	}
	return t.newest > lastPoll
}

// needsProofs reports whether the task has something to learn about its inputs.
func (t *Task) needsProofs() bool {
	return t.Blocked() || slices.ContainsFunc(t.inputs, func(in *Input) bool {
		return in.rule.written && (t.o.Watermarks || in.frontier.limit(t.newest) < EndOfTime)
	})
}

// Begin starts a poll. The caller then reads a Snapshot, and passes it to End.
func (p *Poller) Begin(now int64, tasks []*Task) {
	p.running = true
	p.last = newProbe(moment{p.last.poll + 1, now})
	p.probes = append(p.probes[:min(len(p.probes), maxProbes-1)], p.last)

	for _, t := range tasks {
		t.mark(p.last.moment)
		for _, in := range t.inputs {
			p.last.seen[in] = t.seenWith(in)
		}
	}
}

// mark notes that a poll begins.
func (t *Task) mark(m moment) {
	t.lastPoll = m.poll
	if t.polls {
		for _, in := range t.inputs {
			in.noteArrivals(m)
		}
	}
}

// AssumeCurrent stands in for a poll. The task must have a serial plan, and must have been given every record so far.
func (t *Task) AssumeCurrent(now func() int64) {
	if !t.reorders {
		return
	}

	m := moment{t.lastPoll + 1, now()}
	t.mark(m)
	for _, in := range t.inputs {
		if in.rule.awaited {
			all := &polled{poll: m.poll, held: EndOfTime, complete: completion{m, EndOfTime, in.time}}
			in.prove(proof{offset: in.fetched, time: NoTime, polled: all})
		}
	}
}

// End gives the tasks what a poll has found. current is the plan that the snapshot was read for: other applications may have
// come or gone since the tasks were created.
func (p *Poller) End(now int64, tasks []*Task, current *Plan, snapshot *Snapshot) {
	p.running = false
	s := &evaluation{Snapshot: snapshot, plan: p.plan.withWritersOf(current), found: map[string]*writers{}}

	latest := map[string]*writers{}
	for topic, r := range p.plan.rules {
		if r.written || r.awaited {
			latest[topic] = s.of(topic)
		}
	}
	p.note(now, latest, snapshot)
	p.followProbes(s)

	for _, t := range tasks {
		for _, in := range t.inputs {
			if seen, began := p.last.seen[in]; began {
				p.prove(in, seen)
			}
		}
	}
}

// withWritersOf returns the plan with the writers of a later one, apart from those that its tasks must not wait for.
func (p *Plan) withWritersOf(later *Plan) *Plan {
	merged := &Plan{own: p.own, rules: p.rules, feeders: maps.Clone(later.feeders), hasWatermarks: later.hasWatermarks}
	for topic, r := range p.rules {
		if now := later.rules[topic]; now == nil || now.looped && !r.looped {
			merged.feeders[topic] = nil
		}
	}
	return merged
}

// note keeps the result of a poll, and notes what has changed.
func (p *Poller) note(now int64, latest map[string]*writers, snapshot *Snapshot) {
	sameWriters := func(a, b *writers) bool { return a.slowest == b.slowest && a.work == b.work && a.idle == b.idle }
	sameEnds := func(a, b Topic) bool { return slices.Equal(a.Ends, b.Ends) }

	p.repeats++
	if !maps.EqualFunc(p.latest, latest, sameWriters) || !maps.EqualFunc(p.ends, snapshot.Topics, sameEnds) {
		p.repeats = 0
	}

	for topic, w := range latest {
		if before := p.latest[topic]; before == nil || w.time > before.time {
			p.moved[topic] = now
		}
	}
	p.latest, p.ends = latest, snapshot.Topics
}

// followProbes finds the latest probe that has reached each table, and drops those that have reached all.
func (p *Poller) followProbes(s *evaluation) {
	done := p.last.poll
	for topic, r := range p.plan.rules {
		if !r.awaited {
			continue
		}

		for _, probe := range p.probes {
			if r.looped { // its writers may be waiting for the stream
				probe.passed[topic] = EndOfTime
			}
			if _, passed := probe.follow(s, topic); passed {
				p.arrived[topic] = probe
			}
		}

		if p.arrived[topic] == nil {
			done = 0
		} else {
			done = min(done, p.arrived[topic].poll)
		}
	}

	p.probes = slices.DeleteFunc(p.probes, func(probe *probe) bool { return probe.poll <= done })
}

// prove gives an input what the latest poll has found.
func (p *Poller) prove(in *Input, seen int64) {
	ends, partition := p.ends[in.Topic].Ends, in.partition
	if int(partition) >= len(ends) {
		return
	}
	if in.rule.pollsEnd() {
		in.polledEnd = ends[partition] // the caller fetches no more while a record waits
	}

	w := p.latest[in.Topic]
	if w == nil || w.err != nil {
		return
	}
	in.lacks = max(in.lacks, w.lacks)

	next := proof{offset: ends[partition], time: w.time}
	if w.idle {
		next.time = NoTime
	}
	next.polled = &polled{
		poll:    p.last.poll,
		drained: w.drained,
		idle:    w.idle,
		seen:    seen,
		held:    w.held,
	}
	if probe := p.arrived[in.Topic]; probe != nil {
		next.polled.complete = probe.completion(in)
	}
	in.prove(next)
}
