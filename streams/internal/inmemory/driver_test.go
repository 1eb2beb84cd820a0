package inmemory

import (
	"context"
	"errors"
	"fmt"
	"hash"
	"hash/fnv"
	"maps"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/sim/oracle"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/task"
)

// driver runs a case in one schedule: a seed picks each fetch, turn, commit, step of a poll and crash.
type driver struct {
	*rand.Rand
	*oracle.Case
	mutant mutant

	cluster  *Cluster
	topology *task.Topology
	threads  []*Thread
	speeds   map[task.ID]int // how many records a task may take at a time
	crashes  int             // that are left

	// trace sums up all that was written, in order.
	trace    hash.Hash64
	warnings map[string]int
	// lateTable says that updates were written after their stream had been joined.
	lateTable bool
}

// failure ends a run.
type failure struct{ error }

func must(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func newDriver(c *oracle.Case, schedule uint64, m mutant) *driver {
	return &driver{
		Rand:     rand.New(rand.NewPCG(schedule, 59)),
		Case:     c,
		mutant:   m,
		cluster:  NewCluster(1),
		speeds:   map[task.ID]int{},
		trace:    fnv.New64a(),
		warnings: map[string]int{},
	}
}

// run returns why the result is neither right nor reported as wrong.
func (d *driver) run() (err error) {
	defer func() {
		for _, t := range d.threads {
			t.Close()
		}
		if p := recover(); p != nil {
			f, isFailure := p.(failure)
			if !isFailure {
				panic(p)
			}
			err = f.error
		}
	}()

	d.prepare()
	others, tables := d.Phases()
	if d.OneBacklog {
		d.write(slices.Concat(tables[0], others[0], tables[1], others[1]))
		d.rebalance()
	} else {
		d.write(slices.Concat(tables[0], others[0]))
		d.rebalance()
		d.work(d.IntN(3000))
		d.writeLive(others[1], tables[1])
	}

	d.work(d.IntN(3000))
	d.settle()
	return d.judge()
}

func (d *driver) prepare() {
	b := streams.NewBuilder()
	d.Build(b)

	var err error
	d.topology, err = (*task.Graph)(b).Build("app")
	must(err)
	d.cluster.Sizes, err = d.topology.ResolveSizes(d.Partitions)
	must(err)

	d.cluster.Markers = d.IntN(2) == 0
	d.crashes = d.IntN(4)
	for _, id := range d.cluster.Sizes.AllTasks(d.topology) {
		d.speeds[id] = []int{1, 3, 30, 300}[d.IntN(4)]
	}
}

func (d *driver) write(records []*kgo.Record) {
	for _, r := range records {
		d.cluster.Append(r)
		for _, t := range d.threads {
			must(t.UpdateGlobals(r))
		}
	}
}

// writeLive writes a phase while the threads run. Its tables come first, or within their grace period, or too late.
func (d *driver) writeLive(others, tables []*kgo.Record) {
	d.lateTable = len(tables) > 0 && d.TableLag == 0 && d.IntN(8) == 0
	if !d.lateTable && d.TableLag == 0 {
		d.write(tables)
		tables = nil
	}

	if d.AwaitsPartitions && len(tables) == 0 {
		d.writeByPartition(others)
		return
	}

	d.write(others)
	for _, t := range d.threads {
		for _, each := range t.Tasks {
			for _, in := range each.Inputs {
				if d.Merges {
					t.Fetch(each, in, 0)
				}
			}
		}
	}

	for end := d.cluster.Now + d.TableLag.Milliseconds() - 1; d.cluster.Now < end; d.cluster.Now++ {
		d.act()
	}
	if d.lateTable {
		d.settle()
	}
	d.write(tables)
}

// writeByPartition lets the threads work after the records of each partition.
func (d *driver) writeByPartition(records []*kgo.Record) {
	byPartition := map[int32][]*kgo.Record{}
	for _, r := range records {
		p := task.PartitionOf(r.Key, d.cluster.Size(r.Topic))
		byPartition[p] = append(byPartition[p], r)
	}

	for _, p := range slices.Sorted(maps.Keys(byPartition)) {
		d.write(byPartition[p])
		d.work(d.IntN(2000))
	}
}

// rebalance crashes all threads, and gives the tasks to new ones.
func (d *driver) rebalance() {
	for _, t := range d.threads {
		t.Close()
	}
	d.threads = nil

	shares := make([][]task.ID, 1+d.IntN(3))
	for _, id := range d.cluster.Sizes.AllTasks(d.topology) {
		i := d.IntN(len(shares))
		shares[i] = append(shares[i], id)
	}
	for _, ids := range shares {
		if len(ids) > 0 {
			d.threads = append(d.threads, d.start(ids))
		}
	}
}

func (d *driver) start(ids []task.ID) *Thread {
	env := &task.Env{
		Context:     context.Background(),
		Topology:    d.topology,
		Sizes:       d.cluster.Sizes,
		Plan:        d.mutant.planOf(d.topology, d.cluster.Sizes),
		OnBadRecord: func(e *task.RecordError) error { return e },
		OnDrop:      func(string) {},
		OnLate:      func(task.LateRecord) { d.warnings["streams_late_records"]++ },
		OnWarning:   func(string, string, string) {}, // it is about lookups without versions, which get static tables here
		OnDoubt:     func(event, _ string, _ func() string) { d.warnings[event]++ },
	}

	t, err := Start(d.cluster, env, ids)
	must(err)
	t.ShareCommits([]int64{2, 16, 256}[d.IntN(3)])
	return t
}

func (d *driver) work(actions int) {
	for range actions {
		d.act()
		if !d.Idles {
			d.cluster.Now += int64(d.IntN(10))
		}
	}
}

// act makes one thread do one thing.
func (d *driver) act() {
	i := d.IntN(len(d.threads))
	t := d.threads[i]
	chosen := t.Tasks[d.IntN(len(t.Tasks))]

	switch action := d.IntN(1000); {
	case action < 300 && len(chosen.Inputs) > 0:
		t.Fetch(chosen, chosen.Inputs[d.IntN(len(chosen.Inputs))], d.IntN(2*d.speeds[chosen.ID]))
	case action < 600:
		_, err := chosen.Process(1 + d.IntN(d.speeds[chosen.ID]))
		must(err)
	case action < 880:
		if t.NeedsPoll() {
			d.mutant.stepPoll(t)
		}
	case action < 930:
		d.tick(t, chosen)
	case action < 998 || d.crashes == 0:
		d.commit(t)
	case action == 998:
		d.crashes--
		d.crash(i)
	default:
		d.crashes--
		d.rebalance()
	}
}

func (d *driver) tick(t *Thread, of *task.Task) {
	must(of.Tick(func(i int) bool { return t.Lag(of, of.Inputs[i]) == 0 }))
	t.Status(of)
}

func (d *driver) commit(t *Thread) (changed bool) {
	for _, r := range t.uncommitted {
		fmt.Fprintln(d.trace, r.Topic, r.Partition, r.Key, r.Value, r.Timestamp.UnixMilli())
	}

	changed, err := t.Commit()
	must(err)
	return changed
}

func (d *driver) crash(thread int) {
	var ids []task.ID
	for _, t := range d.threads[thread].Tasks {
		ids = append(ids, t.ID)
	}

	crashed := d.threads[thread]
	d.threads[thread] = d.start(ids)
	crashed.Close()
}

// settle lets all threads work in turn until nothing changes, even after the grace period.
func (d *driver) settle() {
	for quiet := 0; quiet < 4; quiet++ {
		for _, t := range d.threads {
			if d.turn(t) {
				quiet = -1
			}
		}
		if quiet == 1 {
			d.cluster.Now += oracle.Grace.Milliseconds()
		}
	}
}

// turn lets a thread do all that it can at once, and reports whether that has changed anything.
func (d *driver) turn(t *Thread) bool {
	for _, each := range t.Tasks {
		for _, in := range each.Inputs {
			t.Fetch(each, in, math.MaxInt)
		}
	}
	for t.NeedsPoll() && !d.mutant.stepPoll(t) {
	}

	for _, each := range t.Tasks {
		_, err := each.Process(math.MaxInt)
		must(err)
	}
	return d.commit(t)
}

// judge demands the batch's answer without a warning, unless the input has given cause for one.
func (d *driver) judge() error {
	for _, t := range d.threads {
		for _, each := range t.Tasks {
			if slices.ContainsFunc(each.Inputs, func(in *task.Input) bool { return t.Lag(each, in) > 0 }) {
				return fmt.Errorf("task %s is stuck: %+v", each.ID, t.Status(each))
			}
		}
	}

	wrong := d.Check(d.cluster.Topic(oracle.Output).All)
	if d.lateTable && d.warnings["streams_late_updates"] > 0 {
		return nil
	}

	if d.OlderThanTable() {
		if d.warnings["streams_table_ahead"] == 0 {
			return errors.Join(wrong, errors.New("events that are older than a table were not reported"))
		}
		delete(d.warnings, "streams_table_ahead")
	}
	if d.UnorderedKeys() {
		delete(d.warnings, "streams_updates_unordered")
	}
	if len(d.warnings) > 0 {
		return errors.Join(wrong, fmt.Errorf("it warns of %v", slices.Sorted(maps.Keys(d.warnings))))
	}
	return wrong
}
