// Package streamstest runs a topology without a broker, for tests. Records are processed as soon as they are written, the wall
// clock only moves when the test says so, and the application can crash after any record. Event time follows the same rules as in
// an application.
package streamstest

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/inmemory"
	"github.com/klamm/klamm/streams/internal/task"
)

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
	processed int
	warnings  []string

	cluster *inmemory.Cluster // survives a crash
	thread  *inmemory.Thread  // nil while it is stopped
}

// New starts a topology, which runs until the test ends.
func New(t testing.TB, b *streams.Builder, o Options) *Driver {
	t.Helper()
	d := &Driver{t: t, o: o, graph: (*task.Graph)(b), cluster: inmemory.NewCluster(max(o.Partitions, 1))}
	if !o.Start.IsZero() {
		d.cluster.Now = o.Start.UnixMilli()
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

// Advance moves the wall clock, which fires timers, makes partitions idle, and ends windows in processing time and the grace
// periods of joins with [streams.AsOf].
func (d *Driver) Advance(by time.Duration) {
	d.t.Helper()
	d.cluster.Now += by.Milliseconds()
	d.run()
	d.eachTask(func(i int) error { return d.thread.Tasks[i].Tick(func(int) bool { return true }) })
}

// Finish ends the input as a bounded application does, which closes all windows.
func (d *Driver) Finish() {
	d.t.Helper()
	d.eachTask(func(i int) error {
		for _, in := range d.thread.Tasks[i].Inputs {
			in.End()
		}

		d.run() // records may have waited for that
		return d.thread.Tasks[i].Finish()
	})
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
func (d *Driver) Topics() []string { return slices.Sorted(slices.Values(d.cluster.Topics())) }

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
		external[name] = d.cluster.DefaultSize
	}
	d.cluster.Sizes, err = d.topology.ResolveSizes(external)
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
	answer.Size = max(store.Partitions(d.cluster.Sizes[d.topology.Changelog(store)]), 1) // no topic may match a pattern yet

	var partitions []int32
	for p := range answer.Size {
		partitions = append(partitions, p)
	}
	answer.Rows, err = task.ReadRows(ctx, d.topology, d.thread.DB, store, partitions, q, limit)
	return answer, err
}

// start restores the stores and creates the tasks.
func (d *Driver) start() {
	env := &task.Env{
		Context:   d.t.Context(),
		Topology:  d.topology,
		Sizes:     d.cluster.Sizes,
		Plan:      d.topology.Plan(d.cluster.Sizes, nil),
		OnDrop:    func(string) {},
		OnWarning: func(_, message, facts string) { d.warn(message + ": " + facts) },
		OnDoubt:   d.doubt,
	}

	var err error
	d.thread, err = inmemory.Start(d.cluster, env, d.cluster.Sizes.AllTasks(d.topology))
	d.check(err)
	env.OnBadRecord = task.BadRecordPolicy{Skip: d.o.SkipBadRecords, DeadLetterTopic: d.o.DeadLetterTopic}.Handler(env.Send)
}

// doubt keeps the first warning with a message.
func (d *Driver) doubt(_, message string, facts func() string) {
	if !slices.ContainsFunc(d.warnings, func(warning string) bool { return strings.HasPrefix(warning, message) }) {
		d.warn(message + ": " + facts())
	}
}

func (d *Driver) stop() {
	if d.thread != nil {
		d.thread.Close()
		d.thread = nil
	}
}

// eachTask calls f with the index of each task from upstream to downstream, and processes the results in between.
func (d *Driver) eachTask(f func(int) error) {
	for _, sub := range d.topology.UpstreamFirst() {
		for i := range d.thread.Tasks {
			if d.thread.Tasks[i].ID.Subtopology == sub.ID {
				d.check(f(i))
				d.commit()
				d.run()
			}
		}
	}
}

// run processes records until none is left that can be processed.
func (d *Driver) run() {
	for d.step() {
	}
}

// step processes a record of the first task that has one, or lets the clocks move. It reports whether anything has changed.
func (d *Driver) step() bool {
	for _, t := range d.thread.Tasks {
		for _, in := range t.Inputs {
			d.thread.Fetch(t, in, math.MaxInt)
		}
	}
	d.thread.Poll()

	for _, t := range d.thread.Tasks {
		n, err := t.Process(1)
		d.check(err)

		d.processed += n
		if n > 0 && d.o.CrashAfter != nil && d.o.CrashAfter(d.processed) {
			d.stop()
			d.start()
			return true
		}
		if t.Changed() {
			d.commit()
			return true
		}
	}
	return false
}

func (d *Driver) commit() {
	_, err := d.thread.Commit()
	d.check(err)
}
