package local

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// pollInterval is what the poller takes for the time between two commits, in ms. A record that waits is polled for more often.
const pollInterval = 50

// GateOptions configure a Gate.
type GateOptions struct {
	// Streams and Tables have the sizes of the topics that are joined with each other.
	Streams, Tables map[string]int32
	// Grace is as in [streams.JoinGrace].
	Grace time.Duration
	// Writers returns the topologies of the applications that lead to the tables, by their ids. It may be nil. While it returns
	// the same builders, they are not built again.
	Writers func() map[string]*streams.Builder
	// Offsets returns what one of those applications has committed.
	Offsets func(application string) (kadm.OffsetResponses, error)
	// Ends returns where each partition of a topic ends. That must be the high watermark if one of those applications writes it.
	Ends func(topic string) ([]int64, error)
}

// Gate tells the caller of a Runner when a record of a stream may meet its tables. It follows the rules of an application whose
// tables have the option [streams.AsOf], but the records wait before they enter the topology. So they keep their order, and most
// of them can stay with the brokers meanwhile. It is not safe for concurrent use.
type Gate struct {
	o      GateOptions
	task   *eventtime.Task
	poller *eventtime.Poller
	inputs map[partition]*eventtime.Input
	tables []*eventtime.Input

	// plan is the one for writers.
	plan    *eventtime.Plan
	writers map[string]*streams.Builder
}

// NewGate returns a gate whose tables have been read up to offset 0.
func NewGate(o GateOptions) (*Gate, error) {
	g := &Gate{o: o, inputs: map[partition]*eventtime.Input{}}
	if err := g.updatePlan(); err != nil {
		return nil, err
	}

	g.poller = eventtime.NewPoller(g.plan, pollInterval, pollInterval)
	g.task = eventtime.NewTask(eventtime.Options{Plan: g.plan, OnAdvance: func() {}})
	g.addInputs(o.Streams)
	g.tables = g.addInputs(o.Tables)
	g.task.Connect()
	return g, nil
}

func (g *Gate) addInputs(sizes map[string]int32) (added []*eventtime.Input) {
	for _, topic := range slices.Sorted(maps.Keys(sizes)) {
		for index := range sizes[topic] {
			in := g.task.AddPartition(topic, index)
			g.inputs[partition{topic, index}] = in
			added = append(added, in)
		}
	}
	return added
}

// updatePlan follows the writers, because nobody must wait for an application that is gone.
func (g *Gate) updatePlan() error {
	var writers map[string]*streams.Builder
	if g.o.Writers != nil {
		writers = g.o.Writers()
	}
	if g.plan != nil && maps.Equal(writers, g.writers) {
		return nil
	}

	var others []*eventtime.Application
	for _, id := range slices.Sorted(maps.Keys(writers)) {
		topology, err := (*task.Graph)(writers[id]).Build(id)
		if err != nil {
			return err
		}
		others = append(others, topology.Application())
	}

	lookup := &eventtime.Lookup{AsOf: true, Grace: g.o.Grace.Milliseconds(), Unfetched: true}
	own := &eventtime.Application{Operators: []eventtime.Operator{
		{Reads: slices.Sorted(maps.Keys(g.o.Streams))},
		{Reads: slices.Sorted(maps.Keys(g.o.Tables))},
		{Parents: []int{0, 1}, Lookup: lookup},
	}}

	g.plan = eventtime.NewPlan(own, others, nil)
	g.writers = writers
	return nil
}

// Skip says that a partition of a table has no further update below an offset.
func (g *Gate) Skip(topic string, index int32, next int64) {
	if in := g.inputs[partition{topic, index}]; in != nil && next > in.Position {
		in.Pass(next - 1)
	}
}

// NoteGap says that compaction may have removed any update of a table's partition below an offset.
func (g *Gate) NoteGap(topic string, index int32, end int64) {
	g.inputs[partition{topic, index}].NoteGapBelow(end)
}

// Update must be called for each update of a table that the Runner gets.
func (g *Gate) Update(r *kgo.Record, at time.Time) {
	g.pass(g.offer(r, at), r)
}

// EndTables says that the tables have no more updates, so that no record waits any more.
func (g *Gate) EndTables() {
	for _, in := range g.tables {
		in.End()
	}
}

// Admission is the answer to a record of a stream.
type Admission struct {
	// Admitted says that the Runner may get the record now.
	Admitted bool
	// LacksUntil is zero unless the record may need an update that a table lacks, because it was compacted or merged. The tables
	// have all updates from that time on.
	LacksUntil time.Time

	// Retry is when to ask again, unless an update comes first.
	Retry time.Time
	// InGrace says that the record waits only for its grace period.
	InGrace bool
	// Stall says what it has waited for, once that has lasted for long and may last until somebody acts.
	Stall string
}

// Admit must be called for each record of a stream until it is admitted, before the next one. It calls the functions of the
// options, and returns their errors.
func (g *Gate) Admit(r *kgo.Record, at time.Time) (Admission, error) {
	in, tasks := g.offer(r, at), []*eventtime.Task{g.task}
	for hasPolled := false; ; hasPolled = true {
		now := time.Now().UnixMilli()
		next, wait := g.task.Next(now)
		if next != nil {
			g.pass(in, r)
			return Admission{Admitted: true, LacksUntil: g.lacksUntil(at)}, nil
		}

		// A poll that seems far off is the work of a wall clock that has gone back.
		due, _ := g.poller.Due(tasks)
		if hasPolled || now < due && due-now <= eventtime.MaxPollDelay {
			a := Admission{Retry: time.UnixMilli(due), InGrace: wait == eventtime.WaitGrace}
			if status := g.poller.Check(now, g.task, tasks, false); status.Stalled {
				a.Stall = status.By
			}
			return a, nil
		}

		if err := g.poll(tasks); err != nil {
			return Admission{}, err
		}
	}
}

func (g *Gate) offer(r *kgo.Record, at time.Time) *eventtime.Input {
	in := g.inputs[partition{r.Topic, r.Partition}]
	in.Fetched(r.Offset+1, r.Offset+1)
	in.Offer(r.Offset, at.UnixMilli())
	return in
}

func (g *Gate) pass(in *eventtime.Input, r *kgo.Record) {
	g.task.Begin(in, 0)
	in.Pass(r.Offset)
}

func (g *Gate) lacksUntil(at time.Time) time.Time {
	var until int64
	for _, in := range g.tables {
		until = max(until, in.Lacks())
	}

	if at.UnixMilli() >= until {
		return time.Time{}
	}
	return time.UnixMilli(until)
}

// poll reads all groups before any end, so that the results of all that their offsets cover are below those ends.
func (g *Gate) poll(tasks []*eventtime.Task) error {
	if err := g.updatePlan(); err != nil {
		return err
	}

	g.poller.Begin(time.Now().UnixMilli(), tasks)
	snapshot := &eventtime.Snapshot{Groups: map[string]eventtime.Group{}, Topics: map[string]eventtime.Topic{}}
	groups, topics := g.plan.Polled()

	for _, name := range groups {
		committed, err := g.o.Offsets(name)
		if err != nil {
			return err
		}
		snapshot.Groups[name] = task.GroupOf(committed)
	}

	for _, name := range topics {
		ends, err := g.o.Ends(name)
		if err != nil {
			return err
		}
		snapshot.Topics[name] = eventtime.Topic{Ends: ends}
	}

	g.poller.End(time.Now().UnixMilli(), tasks, g.plan, snapshot)
	return nil
}
