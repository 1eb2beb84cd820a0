package task

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/streams/internal/eventtime"
)

// Env is what the tasks of one goroutine share.
type Env struct {
	// Context is for serdes and user code.
	Context  context.Context
	Topology *Topology
	Sizes    Sizes
	Storage  OpaqueStorage
	// Send produces a record. Its partition is negative unless the task has chosen one. The record, its key and its value are
	// only valid during the call.
	Send func(*kgo.Record)
	// Partitions returns the size of a topic that Sizes lacks. If it is nil, records for such a topic get no partition.
	Partitions func(topic string) (int32, error)
	// Now returns the wall clock in ms since 1970.
	Now func() int64
	// OnBadRecord is called for a record that cannot be processed. If it returns an error, the task stops with that.
	OnBadRecord func(*RecordError) error
	// OnDrop counts a record that an operator ignores, for a reason such as "late".
	OnDrop func(reason string)
	// OnWarning gets something that may make the results wrong. The message is constant, and facts are not. It may be nil.
	OnWarning func(event, message, facts string)
	// OnLoss returns nil if the task may continue with a wrong result. If it is nil itself, the task never may.
	OnLoss func(loss.Loss) error
	// OnDoubt is OnWarning for something that each record can cause. Any goroutine may call facts later. It may be nil.
	OnDoubt func(event, message string, facts func() string)
	// OnLate gets the details of a late record. It may be nil.
	OnLate func(LateRecord)
	// MaxTimeAhead is how many ms a record may be ahead of the wall clock and still move a clock; 0 means no limit. OnTimeAhead
	// gets the other records with their times, and may be nil.
	MaxTimeAhead int64
	OnTimeAhead  func(id RecordID, timestamp int64)
	// Plan says what each input waits for.
	Plan *eventtime.Plan
	// Unordered says that the caller gives the partitions of a stream their turns in any order, so no clock can wait for the slowest.
	Unordered bool
	// Bounded says that the tasks will be finished.
	Bounded bool
	// Yield makes Process return after the current record. Any goroutine may set it.
	Yield atomic.Bool

	output kgo.Record // reused
	suffix *keySuffix // of the latest record that had one
}

// Task runs a subtopology on one partition of each of its sources. One goroutine uses it.
type Task struct {
	ID  ID
	Env *Env
	// Inputs has the partitions that the task reads. A source with too few partitions has none.
	Inputs []*Input
	// Headers are the current record's headers. The records that it causes inherit them.
	Headers []kgo.RecordHeader
	// Repeats says that the task may be processing records whose results were written before a failure, without their
	// state. The output may then have rows that the state lacks, so joins of tables leave out no deletion.
	Repeats bool

	// Time decides on the order of records, and moves the clocks.
	Time *eventtime.Task

	current     *kgo.Record // nil in a timer
	currentTime int64
	shift       int64          // how much older than the current record its oldest result is; -1 until it has one
	stores      map[*Store]any // each is a *state.Store; see OpaqueStorage
	operators   map[any]any
	flushers    []flusher
	timers      []*Timer
	settled     bool

	// The record with the highest timestamp since the task's start, unless an earlier run had a higher one.
	latest     RecordID
	latestTime int64
}

// Input is a partition that a task reads.
type Input struct {
	*eventtime.Input
	Source *Source

	decoder   Decoder
	queue     []*kgo.Record
	ownsQueue bool
	head      int   // the index of the next record in queue
	headTime  int64 // of that record, once the decoder holds it
}

// New creates a task with its operators. The stores must be restored before it processes records.
func New(env *Env, id ID) (t *Task, err error) {
	sub := env.Topology.Subtopologies[id.Subtopology]
	t = &Task{ID: id, Env: env, stores: map[*Store]any{}, operators: map[any]any{}, latestTime: NoTime}
	t.Time = eventtime.NewTask(eventtime.Options{
		Plan:         env.Plan,
		Partition:    id.Partition,
		Watermarks:   sub.usesWatermarks(),
		MaxTimeAhead: env.MaxTimeAhead,
		Bounded:      env.Bounded,
		OnAdvance:    t.fireEventTimers,
	})
	for _, s := range sub.Stores {
		t.stores[s] = txnOf(env).Open(&s.Spec, id.Partition)
	}

	err = t.guard(func() {
		for _, source := range sub.Sources {
			if topic := env.Topology.TopicName(source.Topic); id.Partition < env.Sizes[topic] {
				in := t.Time.AddInput(topic, source.Watermarks, env.Now())
				t.Inputs = append(t.Inputs, &Input{Input: in, Source: source, decoder: source.Open(t)})
			}
		}
	})

	slices.SortStableFunc(t.flushers, func(a, b flusher) int { return a.node.index - b.node.index })
	t.operators = nil
	t.Time.Merges = len(t.flushers) > 0
	t.Time.Connect()
	return t, err
}

// Close releases the stores of a task whose changes are committed.
func (t *Task) Close() {
	for s := range t.stores {
		txnOf(t.Env).Release(StoreOf(t, s))
	}
}

// Add queues records of an input, in the order of their offsets. next is the offset after them and after any transaction markers,
// and end is the end of the partition. The task uses the slice and the records until the input is Empty, and changes neither.
func (in *Input) Add(records []*kgo.Record, next, end int64) {
	in.Fetched(next, end)
	if in.Empty() {
		in.queue, in.head, in.ownsQueue = records, 0, false
		return
	}

	in.Detach()
	in.queue, in.head = append(in.queue[in.head:], records...), 0
}

// Detach lets the caller of Add use its slice again at once.
func (in *Input) Detach() {
	if !in.Empty() && !in.ownsQueue {
		in.queue, in.head, in.ownsQueue = slices.Clone(in.queue[in.head:]), 0, true
	}
}

// Empty reports whether no record waits in the input.
func (in *Input) Empty() bool { return in.head == len(in.queue) }

// Process processes up to limit records, and returns how many. After an error, the task and its transaction must be discarded.
func (t *Task) Process(limit int) (n int, err error) {
	now := t.Env.Now()
	for {
		var in *Input
		err := t.guard(func() {
			t.settleOnce()
			for ; n < limit && (n == 0 || !t.Env.Yield.Load()) && t.next(&in, now); n++ {
				t.processHead(in, now)
			}
			if n > 0 {
				t.Time.Settle()
			}
		})
		if err == nil {
			return n, nil
		}

		if err := t.handleBadRecord(err); err != nil {
			return n, err
		}
		in.pop()
		t.Touch()
		n++
	}
}

// next sets *chosen to the input whose record comes next, and reports whether there is one. If decoding fails, *chosen is the
// input with the bad record.
func (t *Task) next(chosen **Input, now int64) bool {
	for _, in := range t.Inputs {
		if in.Offered() || in.Empty() {
			continue
		}

		*chosen, t.current = in, in.queue[in.head]
		if in.headTime = in.decoder.Decode(t.current); in.headTime < 0 {
			Fail(errNegativeTime)
		}
		in.Offer(t.current.Offset, in.headTime)
		t.current = nil
	}

	next, _ := t.Time.Next(now)
	for _, in := range t.Inputs {
		if in.Input == next {
			*chosen = in
		}
	}
	return next != nil
}

func (t *Task) processHead(in *Input, now int64) {
	t.current = in.queue[in.head]
	t.currentTime = in.headTime
	t.Headers = t.current.Headers
	t.shift = -1

	switch moves := t.Time.Begin(in.Input, now); {
	case moves && t.currentTime > t.latestTime:
		t.latest, t.latestTime = t.currentID(), t.currentTime
	case !moves && t.Env.OnTimeAhead != nil:
		t.Env.OnTimeAhead(t.currentID(), t.currentTime)
	}

	in.decoder.Process()
	in.pop()

	t.current, t.Headers = nil, nil
	t.Time.End(in.Input, t.shift)
}

func (in *Input) pop() {
	in.Pass(in.queue[in.head].Offset)
	in.head++
}

// Record returns the input record that is being processed, or nil in a timer.
func (t *Task) Record() *kgo.Record { return t.current }

// RecordTime returns the timestamp of the input record that is being processed, or the wall clock in a timer.
func (t *Task) RecordTime() int64 {
	if t.current == nil {
		return t.Env.Now()
	}
	return t.currentTime
}

// Operator returns the task's instance of an operator, and creates it on the first call, so that an operator with several parents
// exists once. It may only be called while the task is created.
func Operator[T any](t *Task, key any, create func() T) T {
	if operator, ok := t.operators[key]; ok {
		return operator.(T)
	}
	operator := create()
	t.operators[key] = operator
	return operator
}
