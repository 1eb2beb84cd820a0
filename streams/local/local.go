// Package local runs a topology in the calling goroutine, on records that the caller supplies. It needs no broker, creates no
// topics, and keeps no state beyond Close. That suits a query that lives only as long as somebody watches it. For tests, package
// streamstest is more convenient.
package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

const (
	defaultMemoryBytes = 16 << 20
	// commitsPerCheckpoint says how often the files with a join's expired records are removed.
	commitsPerCheckpoint = 16
)

// Options configure a Runner. The zero value is usable.
type Options struct {
	// Partitions has the sizes of the input topics. A topic that it lacks has one partition, and matches no pattern.
	Partitions map[string]int32
	// Output receives the records for topics that are not internal, and may keep them. They have no partition yet. It may be nil.
	Output func(*kgo.Record)
	// MemoryBytes is the budget for the caches of the stores; 0 means 16 MiB. The rest of the state is in a temporary directory.
	MemoryBytes int64
	// InMemory keeps the rest in memory instead, on top of the budget.
	InMemory bool
	// HoldBack lets operators with a cache merge their results until the next Tick, as an application does until its next commit.
	HoldBack bool
	// MaxTimeAhead and OnLate are as in [streams.Config].
	MaxTimeAhead time.Duration
	OnLate       func(streams.LateRecord)
	// OnWarning gets each record whose result may be wrong, such as an update of a table that comes after the records that it
	// would have changed. It may be nil.
	OnWarning func(streams.Warning)
}

// Runner runs a topology without global tables. It is not safe for concurrent use. After an error, only Close may be called.
type Runner struct {
	env      *task.Env
	storage  task.Storage
	output   func(*kgo.Record)
	holdBack bool
	noGrace  bool
	dir      string
	tasks    []*task.Task // from upstream to downstream
	inputs   map[partition]input
	pending  []*kgo.Record // for internal topics
	written  int64         // how many of those there were
	commits  int
}

type partition struct {
	topic string
	index int32
}

type input struct {
	*task.Input
	task *task.Task
}

// New starts a topology. ctx is for its serdes and processors. The caller must close the Runner.
func New(ctx context.Context, b *streams.Builder, o Options) (_ *Runner, err error) {
	topology, err := (*task.Graph)(b).Build("local")
	if err == nil {
		topology, err = topology.Expand(slices.Collect(maps.Keys(o.Partitions)))
	}
	if err != nil {
		return nil, err
	}
	if len(topology.Globals) > 0 {
		return nil, errors.New("local: global tables are not supported; use FromTable")
	}
	r := &Runner{output: o.Output, holdBack: o.HoldBack, inputs: map[partition]input{}}
	r.env = &task.Env{
		Context: ctx, Topology: topology, Plan: topology.SerialPlan(), Send: r.send, OnDrop: func(string) {},
		Now: func() int64 { return time.Now().UnixMilli() },
		OnBadRecord: func(e *task.RecordError) error {
			return &streams.RecordError{Topic: e.Record.Topic, Partition: e.Record.Partition, Offset: e.Record.Offset, Err: e.Err, Stack: e.Stack}
		},
	}
	r.env.Unordered = true
	r.env.MaxTimeAhead = o.MaxTimeAhead.Milliseconds()
	if o.OnLate != nil {
		r.env.OnLate = func(late task.LateRecord) {
			o.OnLate(streams.LateRecord{
				RecordID: streams.RecordID(late.RecordID),
				Time:     late.Time,
				Clock:    late.Clock,
				MovedBy:  streams.RecordID(late.MovedBy),
			})
		}
	}

	if o.OnWarning != nil {
		r.env.OnDoubt = func(event, message string, facts func() string) {
			o.OnWarning(streams.Warning{Event: event, Message: message + ": " + facts(), Count: 1, Time: time.Now()})
		}
	}

	external := task.Sizes{}
	for _, name := range topology.SourceTopics() {
		external[name] = max(o.Partitions[name], 1)
	}
	if r.env.Sizes, err = topology.ResolveSizes(external); err == nil && len(topology.Stores()) > 0 {
		err = r.openState(o)
	}
	if err == nil {
		err = r.createTasks()
	}
	if err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

func (r *Runner) openState(o Options) (err error) {
	if !o.InMemory {
		if r.dir, err = os.MkdirTemp("", "klamm-state-"); err != nil {
			return err
		}
	}
	half := cmp.Or(o.MemoryBytes, defaultMemoryBytes) / 2
	r.storage.DB, err = state.Open(state.Options{Dir: r.dir, MemoryBytes: half, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		r.storage.Txn = r.storage.DB.Begin(int(half))
		r.env.Storage = &r.storage
	}
	return err
}

func (r *Runner) createTasks() error {
	for _, sub := range r.env.Topology.UpstreamFirst() {
		for p := range r.env.Sizes.Tasks(r.env.Topology, sub) {
			t, err := task.New(r.env, task.ID{Subtopology: sub.ID, Partition: p})
			if err != nil {
				return err
			}
			r.tasks = append(r.tasks, t)
			for _, in := range t.Inputs {
				r.inputs[partition{in.Topic, p}] = input{in, t}
			}
		}
	}
	return nil
}

// Process processes a record of an input topic, and all that it causes. A bad record gives a [*streams.RecordError]. The caller
// must pass the updates of a table before the records that need them. A record that waits for the grace period of a table with
// [streams.AsOf] stays in memory, and a later call or Tick processes it.
func (r *Runner) Process(record *kgo.Record) error {
	r.pending = append(r.pending, record)
	return r.drain()
}

// Tick lets the wall clock fire timers and make partitions idle. Call it while no input has a record waiting.
func (r *Runner) Tick() error {
	for _, t := range r.tasks {
		if err := r.process(t); err != nil {
			return err
		}
		if err := t.Tick(func(int) bool { return true }); err != nil {
			return err
		}
		if err := t.Flush(); err != nil {
			return err
		}
		if err := r.drain(); err != nil {
			return err
		}
	}
	return nil
}

// EndGrace processes the records that wait for the grace period of a table, and lets no later ones wait. It is for the end of the
// input, or for a caller that delays the records itself.
func (r *Runner) EndGrace() error {
	r.noGrace = true
	for _, t := range r.tasks {
		if err := r.process(t); err != nil {
			return err
		}
		if err := r.drain(); err != nil {
			return err
		}
	}
	return nil
}

// Close discards the state.
func (r *Runner) Close() (err error) {
	if r.storage.Txn != nil {
		r.storage.Txn.Close()
		err, r.storage.Txn = r.storage.DB.Close(), nil
	}
	return errors.Join(err, os.RemoveAll(r.dir))
}

func (r *Runner) send(record *kgo.Record) {
	clone := *record
	clone.Key, clone.Value = bytes.Clone(record.Key), bytes.Clone(record.Value)
	if size := r.env.Sizes[clone.Topic]; size > 0 && r.inputs[partition{clone.Topic, 0}].isInternal() {
		if clone.Partition < 0 {
			clone.Partition = task.PartitionOf(task.PartitionKey(&clone), size)
		}
		r.written++
		clone.Offset = r.written
		r.pending = append(r.pending, &clone)
	} else if r.output != nil {
		r.output(&clone)
	}
}

func (in input) isInternal() bool { return in.Input != nil && in.Source.Topic.Internal }

// add processes the one record of a slice that is reused afterwards.
func (r *Runner) add(in input, one []*kgo.Record) error {
	next := max(one[0].Offset+1, in.Position)
	in.Add(one, next, next)
	if err := r.process(in.task); err != nil {
		return err
	}

	in.Detach()
	return nil
}

// process processes all records of a task that need not wait.
func (r *Runner) process(t *task.Task) error {
	t.Time.AssumeCurrent(r.env.Now)
	if r.noGrace { // the first call has noted the arrival of the records, and this one says that all time has passed since
		t.Time.AssumeCurrent(func() int64 { return task.EndOfTime })
	}

	n, err := t.Process(math.MaxInt)
	if err != nil || n == 0 || r.holdBack {
		return err
	}
	return t.Flush()
}

func (r *Runner) drain() error {
	for i := 0; i < len(r.pending); i++ {
		record := r.pending[i]
		in, ok := r.inputs[partition{record.Topic, record.Partition}]
		if !ok {
			return fmt.Errorf("local: the topology does not read partition %d of topic %s; check Options.Partitions", record.Partition, record.Topic)
		}
		if err := r.add(in, r.pending[i:i+1]); err != nil {
			return err
		}
	}
	clear(r.pending)
	if r.pending = r.pending[:0]; r.storage.Txn == nil || !r.storage.Txn.Full() {
		return nil
	}
	r.storage.Txn.Changes(func(*state.Store, state.Entry) {})
	if err := r.storage.Txn.Commit(func(*state.Store) state.Position { return state.Position{} }); err != nil {
		return err
	}

	r.commits++
	if r.commits%commitsPerCheckpoint != 0 {
		return nil
	}
	return r.storage.DB.Checkpoint()
}
