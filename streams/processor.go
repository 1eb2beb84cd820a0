package streams

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/streams/internal/task"
)

// Processor handles the records of one task. An error counts like an unreadable record: see [Config.SkipBadRecords].
type Processor[K, V any] func(Record[K, V]) error

// Context connects a processor to its task. It may only be used by the processor and its timers.
type Context[K, V any] struct {
	processorContext

	// The record that is being forwarded, so that refs to it allocate nothing.
	key   K
	value V
}

// processorContext is the part of a Context that has no types.
type processorContext struct {
	task *task.Task
	node *task.Node
	next func(record)

	attachments map[any]any // opened, by their keys
}

// TimeKind says which clock a timer follows.
type TimeKind int

// The clocks of timers.
const (
	// EventTime is the stream time or the watermark of the task.
	EventTime = TimeKind(task.EventTime)
	// WallClock is the clock of the machine.
	WallClock = TimeKind(task.WallTime)
)

// Process adds your own operator, with stores and timers. newProcessor is called once for each task, and must not read or write
// a store itself. Like Map, the operator may change keys. It takes the options Stores and Tables.
//
// The stream is not repartitioned for it. If its state is by key and the key has changed, call Repartition first.
func Process[K, V, K2, V2 any](s Stream[K, V], newProcessor func(*Context[K2, V2]) Processor[K, V], opts ...Option) Stream[K2, V2] {
	out := s.core.process("Process", adaptProcessor(newProcessor), opts)
	return Stream[K2, V2]{core: s.core.withKeys(unsetSerde[K2](), unsetSerde[V2](), out)}
}

// ProcessValues is Process for a processor that only forwards records with keys of its own task, so that the operators after it
// need no repartition topic.
func ProcessValues[K, V, V2 any](s Stream[K, V], newProcessor func(*Context[K, V2]) Processor[K, V], opts ...Option) Stream[K, V2] {
	out := s.core.process("ProcessValues", adaptProcessor(newProcessor), opts)
	return Stream[K, V2]{core: s.core.withValues(unsetSerde[V2](), out)}
}

//go:noinline
func adaptProcessor[K, V, K2, V2 any](create func(*Context[K2, V2]) Processor[K, V]) func(processorContext) func(record) {
	return func(c processorContext) func(record) {
		t, processor := c.task, create(&Context[K2, V2]{processorContext: c})
		return func(r record) {
			// Clipped, so that appending a header leaves the other operators' headers alone.
			headers := t.Headers[:len(t.Headers):len(t.Headers)]
			key, value := deref[K](r.key), deref[V](r.value)
			failOn(processor(Record[K, V]{key, value, time.UnixMilli(r.time), headers, r.noKey, r.noValue}))
		}
	}
}

func (s stream) process(operator string, open func(processorContext) func(record), opts []Option) *edge[record] {
	o := parseOptions(s.b, operator, opts, "Stores", "Tables")
	out := addProcessorEdge(s, o)
	out.node.TakesMergedUpdates = len(o.attachments) == 0 // it has no tables, and no stores that expire
	connect(s.edge, out, func(t *task.Task, next func(record)) func(record) {
		return open(processorContext{t, out.node, next, openAttachments(t, out.node, o.attachments)})
	})
	return out
}

// Forward passes a record to the next operators. Without a Time, it gets the task's event time.
func (c *Context[K, V]) Forward(r Record[K, V]) {
	c.key, c.value = r.Key, r.Value
	out := record{&c.key, &c.value, r.Time.UnixMilli(), r.NullKey, r.NullValue}
	if r.Time.IsZero() {
		out.time = max(c.task.EventTime(), 0)
	}
	if out.time < 0 {
		task.Fail(errors.New("a processor has forwarded a record with a time before 1970"))
	}
	headers := c.task.Headers
	c.task.Headers = r.Headers
	c.next(out)
	c.task.Headers = headers
}

// Schedule calls f at an interval of at least a millisecond, until cancel is called. An error stops the application. In event time,
// the first call follows the first record, and later ones come when the time passes a multiple of the interval. Calls that were
// missed are not made up for.
func (c *Context[K, V]) Schedule(interval time.Duration, kind TimeKind, f func(now time.Time) error) (cancel func()) {
	if interval < time.Millisecond {
		task.Stop(errors.New("the interval of a timer must be at least a millisecond"))
	}
	return c.task.Schedule(task.TimeKind(kind), interval.Milliseconds(), func(now int64) {
		if kind == EventTime {
			c.task.FlushCachesBefore(c.node)
		}
		if err := f(time.UnixMilli(now)); err != nil {
			task.Stop(err)
		}
	}).Stop
}

// BeforeCommit calls f before each commit, so that a processor can collect records in memory and forward or store them in the same
// transaction as their offsets. It may only be called from newProcessor. An error stops the application. Packages local and
// streamstest call f after each record by default.
func (c *Context[K, V]) BeforeCommit(f func() error) {
	c.task.OnFlush(c.node, func() {
		if err := f(); err != nil {
			task.Stop(err)
		}
	})
}

// MissedUpdate says that the processor's results lack an update from before a time, because it has ignored a record that came
// after a later one. A stream that joins those results with [AsOf] then reports the records that may have needed that update.
func (c *Context[K, V]) MissedUpdate(before time.Time) { c.task.Time.NoteLack(before.UnixMilli()) }

// TrackTime returns a function that takes the time of each record, and returns the latest one before it, or zero. That includes
// the task's earlier runs, so a processor can tell a record that is out of order after a restart too. Call TrackTime while the
// processor is created. name must be unique in the topology, and stable like the name of a store.
func (c *Context[K, V]) TrackTime(name string) func(time.Time) (latest time.Time) {
	t, node := c.operator()
	register := t.NewClock(node, name+"/latest", task.Register, nil)
	register.StartsAtSeen = true

	return func(next time.Time) (latest time.Time) {
		if register.Now != task.NoTime {
			latest = time.UnixMilli(register.Now)
		}

		register.Now = max(register.Now, next.UnixMilli())
		return latest
	}
}

// Context returns a context that ends when the application is stopped.
func (c *Context[K, V]) Context() context.Context { return c.task.Env.Context }

// Partition returns the partition of the task.
func (c *Context[K, V]) Partition() int32 { return c.task.ID.Partition }

// Partitions returns the number of partitions of a topic that the topology reads, and 0 for any other.
func (c *Context[K, V]) Partitions(topic string) int32 { return c.task.Env.Sizes[topic] }

// Position returns the topic and the offset of the input record that is being processed. In a timer, they are "" and -1.
func (c *Context[K, V]) Position() (topic string, offset int64) {
	if r := c.task.Record(); r != nil {
		return r.Topic, r.Offset
	}
	return "", -1
}

// Now returns the wall clock, which is virtual in package streamstest.
func (c *Context[K, V]) Now() time.Time { return time.UnixMilli(c.task.Env.Now()) }

func (c *processorContext) operator() (*task.Task, *task.Node) { return c.task, c.node }
