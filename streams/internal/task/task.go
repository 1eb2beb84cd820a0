package task

import (
	"context"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// NoTime is the time of a clock that has not started.
const NoTime = taskmeta.NoTime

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
	// OnLate gets the details of a late record. It may be nil.
	OnLate func(LateRecord)
	// MaxTimeAhead is how many ms a record may be ahead of the wall clock and still move a clock; 0 means no limit. OnTimeAhead
	// gets the other records with their times, and may be nil.
	MaxTimeAhead int64
	OnTimeAhead  func(id RecordID, timestamp int64)
	// Writers has the inputs for which the caller will set bounds. The clocks wait for those.
	Writers map[string]Writers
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

	current      *kgo.Record // nil in a timer
	currentTime  int64
	shift        int64          // see Input.shift; -1 until the current record has a result
	stores       map[*Store]any // each is a *state.Store; see OpaqueStorage
	operators    map[any]any
	asOf         map[*Node]*AsOfTable
	flushers     []flusher
	changed      bool // since the last commit
	finished     bool
	sawLaterRow  bool
	sawEarlyMiss bool
	hasWriters   bool        // an input has an upstream
	isAhead      bool        // a table may have been read ahead of another input
	awaited      *Input      // the table that the next record waits for, or nil
	paced        *pacedTable // may be nil
	timeline
}

// Input is a partition that a task reads.
type Input struct {
	Topic  string
	Source *Source
	// Position is the next offset to process, or negative if that is not known yet.
	Position int64

	// While the queue is empty and the partition is known to have more records, the task processes no other input, so that records
	// are joined in the order of their time.
	fetched, end int64
	decoder      Decoder
	queue        []*kgo.Record
	head         int   // the index of the next record in queue
	decoded      bool  // the decoder holds the next record
	headTime     int64 // of the next record, if it is decoded
	time         int64 // the highest timestamp that was processed
	lastSeen     int64 // the wall clock when a record was last processed
	idle         bool

	index    int          // in Task.Inputs
	upstream *upstream    // nil unless known applications write the topic
	looped   bool         // the task's own results lead to its records
	tables   []*Input     // inputs with an upstream, in whose tables this one's records are looked up
	asOf     []*asOfInput // are read first if this one's next record is older than their whole table
	// The task's results can be older than the input's time: by the delays if operators hold them back, and by shift if user code
	// has given the latest result an earlier time than its record.
	innerDelay, outputDelay, shift int64
}

// New creates a task with its operators. The stores must be restored before it processes records.
func New(env *Env, id ID) (t *Task, err error) {
	t = &Task{ID: id, Env: env, stores: map[*Store]any{}, operators: map[any]any{}}
	t.timeline = timeline{streamTime: NoTime, watermark: NoTime, limit: math.MaxInt64, ceiling: math.MaxInt64}
	sub := env.Topology.Subtopologies[id.Subtopology]
	for _, s := range sub.Stores {
		t.stores[s] = txnOf(env).Open(&s.Spec, id.Partition)
	}
	t.usesWatermarks = slices.ContainsFunc(sub.Sources, func(s *Source) bool { return s.Watermarks != nil })
	err = t.guard(func() {
		for _, source := range sub.Sources {
			if topic := env.Topology.TopicName(source.Topic); id.Partition < env.Sizes[topic] {
				t.Inputs = append(t.Inputs, &Input{
					Topic: topic, Source: source, Position: -1, decoder: source.Open(t), time: NoTime, lastSeen: env.Now(),
					index: len(t.Inputs),
				})
			}
		}
	})
	slices.SortStableFunc(t.clocks, func(a, b *Clock) int { return a.node.index - b.node.index })
	slices.SortStableFunc(t.flushers, func(a, b flusher) int { return a.node.index - b.node.index })
	t.operators = nil
	t.findLoops(sub)
	t.connectWriters(sub)
	t.updateLimit()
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
	if !in.Empty() {
		records = slices.Concat(in.queue[in.head:], records)
	}
	in.queue, in.head, in.fetched, in.end = records, 0, next, end
}

// Empty reports whether no record waits in the input.
func (in *Input) Empty() bool { return in.head == len(in.queue) }

// Process processes up to limit records, always the one with the lowest timestamp, and returns how many. After an error, the
// task and its transaction must be discarded.
func (t *Task) Process(limit int) (n int, err error) {
	now := t.Env.Now()
	if t.Env.MaxTimeAhead > 0 {
		t.ceiling = now + t.Env.MaxTimeAhead
	}

	for more := true; more && n < limit; {
		var in *Input
		err := t.guard(func() {
			for ; n < limit; n++ {
				if more = (n == 0 || !t.Env.Yield.Load()) && t.next(&in); !more {
					return
				}
				t.processHead(in, now)
			}
		})
		if err == nil {
			break
		}
		if err := t.handleBadRecord(err); err != nil {
			return n, err
		}
		in.pop()
		t.changed = true
		n++
	}
	return n, nil
}

// next sets *chosen to the input whose record comes next, and reports whether there is one. If decoding fails, *chosen is the
// input with the bad record.
func (t *Task) next(chosen **Input) bool {
	complete := true
	for _, in := range t.Inputs {
		if in.Empty() && in.Position < in.fetched {
			in.Position, t.changed = in.fetched, true
		}
		complete = complete && (!in.Empty() || in.fetched >= in.end)
	}

	if t.hasWriters && t.applyBounds() {
		t.followLimit()
	}

	t.awaited = nil
	if !complete {
		return false
	}

	var best *Input
	for _, in := range t.Inputs {
		if in.Empty() {
			continue
		}
		if !in.decoded {
			*chosen, t.current = in, in.queue[in.head]
			if in.headTime = in.decoder.Decode(t.current); in.headTime < 0 {
				Fail(errNegativeTime)
			}
			in.decoded = true
		}
		if best == nil || in.headTime < best.headTime {
			best = in
		}
	}

	if best == nil && t.isAhead {
		t.followLimit()
	}
	if best != nil && len(best.tables) > 0 {
		best = t.preferTable(best)
	}
	if best != nil && len(best.asOf) > 0 {
		best = t.preferCurrentRows(best)
	} else if t.paced != nil && best == t.paced.table && t.paced.waits() {
		best = nil
	}

	*chosen = best
	return best != nil
}

// preferTable returns a stream's input if its next record can be looked up, else the input of a table that lacks rows, and nil if
// those rows have not arrived.
func (t *Task) preferTable(stream *Input) *Input {
	switch table := stream.awaitedTable(); {
	case table == nil:
		return stream
	case table.Empty():
		t.awaited = table
		return nil
	default:
		return table
	}
}

func (t *Task) processHead(in *Input, now int64) {
	t.current = in.queue[in.head]
	t.currentTime = in.headTime
	t.Headers = t.current.Headers
	t.changed = true
	t.shift = -1
	in.lastSeen, in.idle = now, false

	if t.hasWriters {
		t.noteArrival(in)
	}
	t.observe(in)
	if t.hasWriters || t.isAhead {
		t.updateLimit()
	}

	in.decoder.Process()
	in.pop()
	if t.shift >= 0 {
		in.shift = t.shift
	}

	t.current, t.Headers = nil, nil
	t.advanceEventTime(math.MinInt64)
}

func (in *Input) pop() {
	in.head, in.decoded, in.Position = in.head+1, false, in.queue[in.head].Offset+1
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
