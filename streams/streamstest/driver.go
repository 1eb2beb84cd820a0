// Package streamstest runs a topology without a broker, for tests. Records are processed as soon as they are written, the wall
// clock only moves when the test says so, and the application can crash after any record.
package streamstest

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const memoryBytes = 16 << 20

// Options configure a Driver. The zero value suits most tests.
type Options struct {
	// ApplicationID is the prefix of internal topics; "" means "test".
	ApplicationID string
	// Partitions is the size of every topic; 0 means 1.
	Partitions int32
	// Start is the wall clock at the start; the zero value means the beginning of 1970.
	Start time.Time
	// SkipBadRecords and DeadLetterTopic are as in [streams.Config]. Without them, a bad record fails the test.
	SkipBadRecords  bool
	DeadLetterTopic string
	// CrashAfter is asked after each record, before its results are committed. n counts from 1, and includes the records of
	// internal topics and those that are processed again. If it returns true, the driver does what Crash does. It may be nil.
	CrashAfter func(n int) bool
}

// Driver runs a topology. Its methods fail the test on an error, and must be called by the test's goroutine.
type Driver struct {
	t         testing.TB
	o         Options
	graph     *task.Graph
	declared  *task.Topology
	topology  *task.Topology // with the topics that match its patterns
	sizes     task.Sizes
	now       int64
	processed int
	warnings  []string

	// What survives a crash.
	topics  map[string]*topic
	offsets map[partition]task.Offset

	env         *task.Env
	storage     task.Storage
	tasks       []*task.Task
	fed         map[*task.Input]int // how many records an input was given
	uncommitted []*kgo.Record
}

type partition struct {
	topic string
	index int32
}

// topic holds committed records.
type topic struct {
	all        []*kgo.Record
	partitions map[int32][]*kgo.Record
}

// New starts a topology, which runs until the test ends.
func New(t testing.TB, b *streams.Builder, o Options) *Driver {
	t.Helper()
	d := &Driver{t: t, o: o, graph: (*task.Graph)(b), topics: map[string]*topic{}, offsets: map[partition]task.Offset{}}
	if d.o.Partitions = max(o.Partitions, 1); !o.Start.IsZero() {
		d.now = o.Start.UnixMilli()
	}
	var err error
	d.declared, err = d.graph.Build(cmp.Or(o.ApplicationID, "test"))
	d.check(err)
	d.check(d.declared.CheckDeadLetterTopic(o.DeadLetterTopic))
	for _, warning := range d.declared.Warnings {
		d.warn(warning)
	}

	d.expand(nil)
	t.Cleanup(d.stop)
	d.start()
	return d
}

// Advance moves the wall clock, which fires timers, makes partitions idle and closes windows in processing time.
func (d *Driver) Advance(by time.Duration) {
	d.t.Helper()
	d.now += by.Milliseconds()
	d.eachTask(func(t *task.Task) error { return t.Tick(func(*task.Input) bool { return true }) })
}

// Finish ends the input as a bounded application does, which closes all windows.
func (d *Driver) Finish() {
	d.t.Helper()
	d.eachTask((*task.Task).Finish)
}

// Crash loses everything that is not committed, and all local state. The application restores its stores from their changelogs,
// creates its processors again, and goes on.
func (d *Driver) Crash() {
	d.t.Helper()
	d.stop()
	d.start()
	d.run()
}

// Store returns the committed entries of a store in all partitions, in the order of their encoded keys or of their windows.
func (d *Driver) Store(name string) (rows []streams.Row) {
	d.t.Helper()
	stores := d.topology.Stores()
	i := slices.IndexFunc(stores, func(s *task.Store) bool { return s.Name == name && s.Query != nil })
	if i < 0 {
		d.t.Fatalf("streamstest: the topology has no store %q that can be queried; name one with streams.As", name)
	}
	answer, err := d.query(d.t.Context(), stores[i], task.Query{Until: math.MaxInt64}, math.MaxInt)
	d.check(err)

	var found []task.Row
	for p := range answer.Size {
		found = append(found, answer.Rows[p]...)
	}
	task.SortRows(found)
	for _, row := range found {
		rows = append(rows, streams.Row(row.Public()))
	}
	return rows
}

// State implements [streams.Queryable], so that views read the driver's stores.
func (d *Driver) State() *streams.State { return (*streams.State)(task.NewState(d.declared, d.query)) }

// Warnings returns what is probably a mistake in the topology or in the partitions of its input. An application logs the same.
func (d *Driver) Warnings() []string { return slices.Clone(d.warnings) }

// Topics returns the sorted names of the topics that have records, including internal ones.
func (d *Driver) Topics() (names []string) {
	for name, topic := range d.topics {
		if len(topic.all) > 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (d *Driver) check(err error) {
	if err != nil {
		d.t.Helper()
		d.t.Fatalf("streamstest: %v", err)
	}
}

func (d *Driver) warn(warning string) {
	if !slices.Contains(d.warnings, warning) {
		d.warnings = append(d.warnings, warning)
		d.t.Logf("streamstest: warning: %s", warning)
	}
}

// expand makes the topology read the given topics if they match its patterns.
func (d *Driver) expand(topics []string) {
	var err error
	d.topology, err = d.declared.Expand(topics)
	d.check(err)

	external := task.Sizes{}
	for _, name := range d.topology.SourceTopics() {
		external[name] = d.o.Partitions
	}
	d.sizes, err = d.topology.ResolveSizes(external)
	d.check(err)
}

// discover starts to read a new topic if it matches a pattern. As in an application, the tasks are created again.
func (d *Driver) discover(topic string) {
	inputs := d.topology.SourceTopics()
	if !d.declared.HasPatterns() || slices.Contains(inputs, topic) {
		return
	}

	d.expand(append(inputs, topic))
	if slices.Contains(d.topology.SourceTopics(), topic) {
		d.stop()
		d.start()
	}
}

// query implements the function of task.NewState.
func (d *Driver) query(ctx context.Context, store *task.Store, q task.Query, limit int) (answer task.Answer, err error) {
	answer.Size = max(store.Partitions(d.sizes[d.topology.Changelog(store)]), 1) // no topic may match a pattern yet

	var partitions []int32
	for p := range answer.Size {
		partitions = append(partitions, p)
	}
	answer.Rows, err = task.ReadRows(ctx, d.topology, d.storage.DB, store, partitions, q, limit)
	return answer, err
}

// start restores the stores and creates the tasks.
func (d *Driver) start() {
	db, err := state.Open(state.Options{MemoryBytes: memoryBytes, Logger: slog.New(slog.DiscardHandler)})
	d.check(err)
	d.storage = task.Storage{DB: db, Txn: db.Begin(memoryBytes)}
	d.env = &task.Env{
		Context: d.t.Context(), Topology: d.topology, Sizes: d.sizes, Storage: &d.storage,
		Send:       d.send,
		Now:        func() int64 { return d.now },
		OnDrop:     func(string) {},
		OnWarning:  func(_, message, facts string) { d.warn(message + ": " + facts) },
		Partitions: func(string) (int32, error) { return d.o.Partitions, nil },
	}
	d.env.OnBadRecord = task.BadRecordPolicy{Skip: d.o.SkipBadRecords, DeadLetterTopic: d.o.DeadLetterTopic}.Handler(d.env.Send)
	for _, store := range d.topology.Stores() {
		for p, records := range d.topic(d.topology.Changelog(store)).partitions {
			d.restore(store, p, records)
		}
	}
	d.tasks, d.fed, d.uncommitted = nil, map[*task.Input]int{}, nil
	for _, id := range d.sizes.AllTasks(d.topology) {
		t, err := task.New(d.env, id)
		d.check(err)
		for _, in := range t.Inputs {
			t.Resume(in, d.offsets[partition{in.Topic, id.Partition}])
			d.fed[in] = int(in.Position)
		}
		d.tasks = append(d.tasks, t)
	}
}

func (d *Driver) send(r *kgo.Record) {
	clone := *r
	clone.Key, clone.Value = bytes.Clone(r.Key), bytes.Clone(r.Value)
	d.uncommitted = append(d.uncommitted, &clone)
}

func (d *Driver) stop() {
	if d.env != nil {
		d.storage.Txn.Close()
		_ = d.storage.DB.Close() // it is in memory
		d.env = nil
	}
}

func (d *Driver) restore(store *task.Store, p int32, records []*kgo.Record) {
	d.check(d.storage.DB.Restore(&store.Spec, p, task.AppendChangelog(nil, records), state.Position{}))
}

// eachTask calls f for the tasks from upstream to downstream, and processes the results in between.
func (d *Driver) eachTask(f func(*task.Task) error) {
	for _, sub := range d.topology.UpstreamFirst() {
		for i := range d.tasks {
			if d.tasks[i].ID.Subtopology == sub.ID {
				d.check(f(d.tasks[i]))
				d.commit(d.tasks[i])
				d.run()
			}
		}
	}
}

// run processes records until none is left.
func (d *Driver) run() {
	for i := 0; i < len(d.tasks); {
		t := d.tasks[i]
		for _, in := range t.Inputs {
			records := d.topic(in.Topic).partitions[t.ID.Partition]
			in.Add(records[d.fed[in]:], int64(len(records)), int64(len(records)))
			d.fed[in] = len(records)
		}
		n, err := t.Process(1)
		if d.check(err); n == 0 {
			i++
			continue
		}
		if d.processed++; d.o.CrashAfter != nil && d.o.CrashAfter(d.processed) {
			d.stop()
			d.start()
		} else {
			d.commit(t)
		}
		i = 0
	}
}

func (d *Driver) commit(t *task.Task) {
	d.check(t.Flush())
	task.SendChanges(d.env, func(*state.Store, string) {})
	d.check(d.storage.Txn.Commit(func(*state.Store) state.Position { return state.Position{} }))
	for _, in := range t.Inputs {
		d.offsets[partition{in.Topic, t.ID.Partition}] = t.Offset(in)
	}
	t.Committed()
	for _, r := range d.uncommitted {
		d.append(r)
	}
	d.uncommitted = d.uncommitted[:0]
}

// append adds a committed record to its topic.
func (d *Driver) append(r *kgo.Record) {
	tp := d.topic(r.Topic)
	if r.Partition < 0 {
		r.Partition = task.PartitionOf(task.PartitionKey(r), cmp.Or(d.sizes[r.Topic], d.o.Partitions))
	}
	r.Offset = int64(len(tp.partitions[r.Partition]))
	tp.all, tp.partitions[r.Partition] = append(tp.all, r), append(tp.partitions[r.Partition], r)
	for _, store := range d.topology.Globals {
		if store.GlobalTopic == r.Topic {
			d.restore(store, r.Partition, []*kgo.Record{r})
		}
	}
}

func (d *Driver) topic(name string) *topic {
	if d.topics[name] == nil {
		d.topics[name] = &topic{partitions: map[int32][]*kgo.Record{}}
	}
	return d.topics[name]
}
