package task

import (
	"math"
	"slices"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// These limit the bounds and the steps that wait for an input with a backlog.
const (
	maxPendingBounds = 256
	maxPendingSteps  = 4096
)

// Mark is where a task stood before its writers' progress was read.
type Mark struct {
	streamTime int64
	ends       []int64 // of its inputs, as far as they were known
}

// Bound is what the writers of an input have committed.
type Bound struct {
	// After the offset End, they write no record before Time, apart from the disorder in their own input.
	Time, End int64
	// Drained says that they have processed all their input. Idle says that no watermark of theirs holds the time back either.
	Drained, Idle bool
	// Mark was taken before the rest was read. Drained and Idle say nothing about records that have arrived since.
	Mark Mark
}

// Step is a bound within a commit: no record from an offset on is older than a time.
type Step struct{ Offset, Time int64 }

// upstream is what a task knows about the writers of an input. Their records are mixed, so the time of one says nothing about
// those that follow.
type upstream struct {
	ordered bool    // there is only one writer, so it does
	bound   int64   // no record that is still to be processed is older
	pending []Bound // apply when the input reaches their End
	steps   []Step  // apply when it reaches their Offset

	expected bool // see Expect

	// The writers were drained when the task's inputs ended at these offsets, and all that they had written is processed.
	drainedAt []int64
	drained   bool // no record beyond drainedAt was processed
	idle      bool
}

// settled reports whether the writers hold nothing back at the moment.
func (u *upstream) settled() bool { return u.drained && u.idle }

// connectWriters prepares the inputs that known applications write. The task's operators must exist.
func (t *Task) connectWriters(sub *Subtopology) {
	for _, in := range t.Inputs {
		if writers, ok := t.Env.Writers[in.Topic]; ok {
			in.upstream = &upstream{ordered: writers.Ordered, bound: NoTime, drainedAt: make([]int64, len(t.Inputs))}
			t.hasWriters = true
		}
	}

	var streams []*Input
	for _, node := range sub.Nodes {
		if node.Lookup {
			streams = append(streams, t.streamsOf(node)...)
		}
	}

	for _, node := range sub.Nodes {
		if node.Sink != nil {
			t.noteDelay(node)
		}
		if !node.Lookup {
			continue
		}

		for _, table := range t.inputsOf(node) {
			// An input that may have to wait itself is not waited for, so no two inputs wait for each other.
			if table.upstream == nil || !t.Env.Writers[table.Topic].Independent || slices.Contains(streams, table) {
				continue
			}

			for _, stream := range t.streamsOf(node) {
				stream.tables = appendNew(stream.tables, table)
			}
		}
	}

	t.connectAsOf(sub)
	t.connectPaced()
}

// inputsOf returns the inputs whose records reach a node.
func (t *Task) inputsOf(node *Node) []*Input {
	sources := t.Env.Topology.Subtopologies[t.ID.Subtopology].sourcesOf(node)
	return slices.DeleteFunc(slices.Clone(t.Inputs), func(in *Input) bool { return !slices.Contains(sources, in.Source) })
}

// streamsOf returns the inputs whose records a node looks up. The tables of earlier lookups are not among them, because
// a change of such a table has no result.
func (t *Task) streamsOf(lookup *Node) (streams []*Input) {
	path := []*Node{lookup}
	for i := 0; i < len(path); i++ {
		switch node := path[i]; {
		case node.Source != nil:
			streams = appendNew(streams, t.inputsOf(node)...)
		case node.Lookup:
			path = appendNew(path, node.Parents[0])
		default:
			path = appendNew(path, node.Parents...)
		}
	}

	return streams
}

// noteDelay tells the inputs of a sink how long the operators in between hold results back.
func (t *Task) noteDelay(sink *Node) {
	path := ancestors(sink)

	var delay int64
	for _, c := range t.clocks {
		if c.kind == EventTime && slices.Contains(path, c.node) {
			delay = min(delay+c.Hold, EndOfTime)
		}
	}

	_, inner := t.Env.Writers[t.Env.Topology.TopicName(sink.Sink)]
	for _, in := range t.inputsOf(sink) {
		in.outputDelay = max(in.outputDelay, delay)
		if inner {
			in.innerDelay = max(in.innerDelay, delay)
		}
	}
}

// progress returns what the readers of the task's output may rely on.
func (t *Task) progress(in *Input) taskmeta.Progress {
	p := taskmeta.Progress{
		Time:        in.time,
		Seen:        in.time,
		InnerDelay:  max(in.innerDelay, in.shift),
		OutputDelay: max(in.outputDelay, in.shift),
		Pending:     t.Env.Bounded && !t.finished && in.outputDelay > 0,
		Active:      in.Source.Watermarks != nil && !in.idle && !t.finished,
	}
	if u := in.upstream; u != nil {
		p.Time = u.bound
		p.Pending = p.Pending || !u.drained
	}

	if !t.usesWatermarks {
		return p
	}

	// The operators that hold results back go by the task's watermark, which another input may keep behind this one.
	if _, outside := t.slowestInputs(); outside != math.MinInt64 {
		behind := max(p.Time-in.watermarks().MaxOutOfOrder-outside, 0)
		if in.innerDelay > 0 {
			p.InnerDelay += behind
		}
		if in.outputDelay > 0 {
			p.OutputDelay += behind
		}
	}

	return p
}

// Reached returns the bound that an input gives the application's own readers of the task's output, once it is committed.
func (t *Task) Reached(in *Input) int64 {
	p := t.progress(in)
	return max(p.Time-p.InnerDelay, NoTime)
}

// NeedsBounds reports whether the task has something to learn from the writers of its inputs.
func (t *Task) NeedsBounds() bool {
	unsettled := func(in *Input) bool { return in.upstream != nil && (!in.upstream.settled() || t.usesWatermarks) }
	return t.awaited != nil || slices.ContainsFunc(t.Inputs, unsettled)
}

// Blocked reports whether the next record waits for a table's writers.
func (t *Task) Blocked() bool { return t.awaited != nil }

// Held returns the input whose writers keep a record, a window or a timer waiting, with its bound. It returns nil if there is
// none.
func (t *Task) Held() (by *Input, bound int64) {
	if t.awaited != nil {
		return t.awaited, t.awaited.upstream.bound
	}

	for _, in := range t.Inputs {
		if u := in.upstream; u != nil && !u.settled() && (by == nil || u.bound < bound) {
			by, bound = in, u.bound
		}
	}

	usesTime := slices.ContainsFunc(t.clocks, func(c *Clock) bool { return c.kind == EventTime }) ||
		slices.ContainsFunc(t.timers, func(timer *Timer) bool { return timer.kind == EventTime })
	if by == nil || !usesTime || bound >= t.streamTime {
		return nil, NoTime
	}

	return by, bound
}

// Mark returns the task's position, for a Bound that is read afterwards.
func (t *Task) Mark() Mark {
	m := Mark{streamTime: t.streamTime}
	for _, in := range t.Inputs {
		end := in.end
		if end == math.MaxInt64 { // not known yet
			end = in.Position
		}
		m.ends = append(m.ends, max(end, in.fetched))
	}

	return m
}

// SetBound gives an input with writers a bound. Process applies it once the input has reached its End.
func (in *Input) SetBound(b Bound) {
	u := in.upstream
	u.idle = u.idle && b.Idle

	// A later bound includes the earlier ones, so leaving one out only makes the clocks move in larger steps.
	if n := len(u.pending); n == maxPendingBounds || n > 0 && u.pending[n-1].End >= b.End {
		u.pending = u.pending[:n-1]
	}
	u.pending = append(u.pending, b)
}

// AddSteps gives an input with writers the steps within records that are committed, in the order of their offsets. Like
// SetBound, it may leave some out.
func (in *Input) AddSteps(steps []Step) {
	if u := in.upstream; len(u.steps) < maxPendingSteps {
		u.steps = append(u.steps, steps...)
	}
}

// DropSteps forgets the steps of an input whose partition has lost records.
func (in *Input) DropSteps() {
	if in.upstream != nil {
		in.upstream.steps = nil
	}
}

// EndInput says that an input has no more records in this run.
func (t *Task) EndInput(in *Input) {
	if u := in.upstream; u != nil && u.drainedAt[0] != math.MaxInt64 {
		endless := Mark{streamTime: t.streamTime, ends: slices.Repeat([]int64{math.MaxInt64}, len(t.Inputs))}
		u.pending = append(u.pending[:0], Bound{Time: NoTime, End: in.Position, Drained: true, Idle: true, Mark: endless})
	}
}

// applyBounds applies the bounds that the inputs have reached, and reports whether there were any.
func (t *Task) applyBounds() (applied bool) {
	for _, in := range t.Inputs {
		for u := in.upstream; u != nil && len(u.pending) > 0 && u.pending[0].End <= in.Position; u.pending = u.pending[1:] {
			t.applyBound(in, u.pending[0])
			applied = true
		}

		for u := in.upstream; u != nil && len(u.steps) > 0 && u.steps[0].Offset <= in.Position; u.steps = u.steps[1:] {
			if u.steps[0].Time > u.bound {
				u.bound = u.steps[0].Time
				t.changed = true
				applied = true
			}
		}
	}

	return applied
}

func (t *Task) applyBound(in *Input, b Bound) {
	u, before := in.upstream, t.progress(in)
	u.bound = max(u.bound, b.Time)
	u.idle = b.Idle
	u.drained = b.Drained

	if b.Drained {
		u.drainedAt = b.Mark.ends
		for i, other := range t.Inputs {
			u.drained = u.drained && other.Position <= u.drainedAt[i]
		}
	}

	// Writers that have nothing to do hold nobody back.
	if b.Idle {
		u.bound = max(u.bound, b.Mark.streamTime)
	}
	if u.settled() {
		u.bound = max(u.bound, t.streamTime)
	}

	t.changed = t.changed || t.progress(in) != before
}

// noteArrival ends what was known about drained writers if the next record of an input is newer than that.
func (t *Task) noteArrival(in *Input) {
	for _, other := range t.Inputs {
		u := other.upstream
		if u == nil || !u.drained || t.current.Offset < u.drainedAt[in.index] {
			continue
		}

		if u.idle {
			u.bound = max(u.bound, t.streamTime)
		}
		u.drained = false
	}
}

// updateLimit sets the time beyond which no clock may move.
func (t *Task) updateLimit() {
	t.limit = math.MaxInt64
	for _, in := range t.Inputs {
		if u := in.upstream; u != nil && u.ordered {
			u.bound = max(u.bound, in.time)
		}
		if u := in.upstream; u != nil && !u.settled() && (!u.ordered || len(t.Inputs) > 1) {
			t.limit = min(t.limit, u.bound)
		}

		// While a stream waits, its tables are read ahead of it.
		if len(in.tables) > 0 && (!in.Empty() || in.fetched < in.end) {
			t.limit = min(t.limit, in.time)
		}
	}

	if t.isAhead {
		t.limitToBacklogs()
	}
}

// followLimit updates the limit between two records, and moves the clocks up to it.
func (t *Task) followLimit() {
	t.current = nil
	t.updateLimit()
	t.advanceEventTime(math.MinInt64)
}

// awaitedTable returns a table that may still get rows from before the next record of a stream, or nil.
func (in *Input) awaitedTable() *Input {
	for _, table := range in.tables {
		u := table.upstream
		complete := u.bound > in.headTime || in.queue[in.head].Offset < u.drainedAt[in.index] || u.ordered && !table.Empty()
		if !complete {
			return table
		}
	}

	return nil
}

// boundedTime returns the highest timestamp of the input that its writers have all reached.
func (in *Input) boundedTime() int64 {
	if u := in.upstream; u != nil && !u.settled() {
		return min(in.time, u.bound)
	}

	return in.time
}
