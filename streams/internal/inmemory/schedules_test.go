package inmemory

import (
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
	"github.com/klamm/klamm/internal/testing/sim/oracle"
	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

var (
	firstCase     = flag.Uint64("case", 0, "the seed of the first case")
	cases         = flag.Uint64("cases", 100, "how many cases to run")
	firstSchedule = flag.Uint64("schedule", 0, "the seed of the first schedule of each case")
	schedules     = flag.Uint64("schedules", 2, "how many schedules to run for each case")
)

func scheduleSeed(ofCase, schedule uint64) uint64 { return ofCase<<32 | schedule }

func TestEachScheduleGivesTheAnswerOfABatch(t *testing.T) {
	count := *cases
	if testing.Short() {
		count = min(count, 20)
	}

	for seed := *firstCase; seed < *firstCase+count; seed++ {
		c := oracle.NewCase(seed)
		for schedule := *firstSchedule; schedule < *firstSchedule+*schedules; schedule++ {
			if err := newDriver(c, scheduleSeed(seed, schedule), mutant{}).run(); err != nil {
				t.Errorf("-case %d -cases 1 -schedule %d -schedules 1: %s: %v", seed, schedule, c, err)
				break
			}
		}
	}
}

func TestRareSchedules(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a writer with watermarks has not committed yet": 1754,
		"a quiet partition has an open window":           2042,
		"a held clock moves in an outer join":            2382,
	} {
		if err := newDriver(oracle.NewCase(seed), scheduleSeed(seed, 0), mutant{}).run(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestASeedReplaysExactly(t *testing.T) {
	for seed := range uint64(20) {
		first, second := newDriver(oracle.NewCase(seed), seed, mutant{}), newDriver(oracle.NewCase(seed), seed, mutant{})
		_, _ = first.run(), second.run() // the other test judges them
		if first.trace.Sum64() != second.trace.Sum64() {
			t.Errorf("case %d has written other records in a second run: %s", seed, first.Case)
		}
	}
}

// mutant breaks one rule of event time. The zero value breaks none.
type mutant struct {
	// plan replaces Topology.Plan.
	plan func(*task.Topology, task.Sizes) *eventtime.Plan
	// began sees a poll that has read nothing yet, and read one that has read everything.
	began, read func(*Thread, *eventtime.Snapshot)
}

func (m mutant) planOf(topology *task.Topology, sizes task.Sizes) *eventtime.Plan {
	if m.plan != nil {
		return m.plan(topology, sizes)
	}
	return topology.Plan(sizes, nil)
}

func (m mutant) stepPoll(t *Thread) (ended bool) {
	k := &t.time
	if s := k.snapshot; m.read != nil && s != nil && len(s.Groups) == len(k.groups) && len(s.Topics) == len(k.topics) {
		m.read(t, s)
	}

	begins := k.snapshot == nil
	ended = t.StepPoll()
	if begins && m.began != nil {
		m.began(t, k.snapshot)
	}
	return ended
}

// withoutEntries returns a mutant whose writers commit no entries with some prefixes.
func withoutEntries(prefixes ...string) mutant {
	return mutant{read: func(_ *Thread, s *eventtime.Snapshot) {
		for partition, o := range s.Groups["app"].Offsets {
			all, _ := taskmeta.Parse(o.Metadata)
			kept := taskmeta.Metadata{Time: all.Time}
			for _, e := range all.Entries {
				if !slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(e.Name, prefix) }) {
					kept.Add(e.Name, e.Value)
				}
			}
			s.Groups["app"].Offsets[partition] = eventtime.Offset{Offset: o.Offset, Metadata: kept.Encode()}
		}
	}}
}

// withNodes returns a mutant that plans for nodes that a function has changed.
func withNodes(change func(*task.Node)) mutant {
	return mutant{plan: func(topology *task.Topology, sizes task.Sizes) *eventtime.Plan {
		for _, sub := range topology.Subtopologies {
			for _, node := range sub.Nodes {
				change(node)
			}
		}
		return topology.Plan(sizes, nil)
	}}
}

func TestTheDriverCatchesMutants(t *testing.T) {
	const maxCases = 400

	for name, m := range map[string]mutant{
		"no writers": {plan: func(topology *task.Topology, _ task.Sizes) *eventtime.Plan { return topology.SerialPlan() }},
		"ends before offsets": {began: func(t *Thread, s *eventtime.Snapshot) {
			for _, topic := range t.time.topics {
				s.Topics[topic] = eventtime.Topic{Ends: t.cluster.ends(topic)}
			}
		}},
		"a table without a backlog": {read: func(_ *Thread, s *eventtime.Snapshot) { clear(s.Topics["users"].Ends) }},
		"no held records":           withoutEntries("klamm>held"),
		"no open windows":           withoutEntries("klamm>open", "klamm>inner-delay"),
		"no active watermarks":      withoutEntries("klamm>active"),
		"no grace period": withNodes(func(n *task.Node) {
			if n.Lookup != nil {
				n.Lookup.Grace = 0
			}
		}),
		"tables in time order": withNodes(func(n *task.Node) {
			if n.Lookup != nil {
				n.Lookup.AsOf = false
			}
		}),
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(maxCases) {
				if err := newDriver(oracle.NewCase(seed), seed, m).run(); err != nil {
					t.Logf("case %d: %v", seed, err)
					return
				}
			}
			t.Errorf("%d cases have not caught it", maxCases)
		})
	}
}
