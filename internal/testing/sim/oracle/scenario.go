// Package oracle checks that stream applications and persistent SQL queries give the answer that a batch would give.
//
// A seed selects a scenario: a program, its input, how it is deployed, the disturbances that it must survive, and at most one
// hazard, after which it may be wrong if it says why. The scenario runs on the real engine and real brokers in virtual time.
// Its final result must equal the batch's, or the application must have stopped or warned with the hazard's cause.
//
// The seed repeats the scenario, but not the order in which goroutines run.
package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// scenario is everything that a seed decides before a run.
type scenario struct {
	seed uint64
	*program
	deployment
	hazard hazard
	// offline says that no instance runs while the operator acts.
	offline bool
	// early says that the operator does not wait until the program has read the first phase.
	early bool
	// arrival says how the second phase is written.
	arrival arrival
	// rounds has the disturbances that follow each phase of the input.
	rounds [phases][]disturbance
}

// arrival says what the instances do while input is written.
type arrival string

const (
	live        arrival = "live"
	whilePaused arrival = "paused"
	whileDown   arrival = "down"
	atOnce      arrival = "once" // with the first phase, before the start
)

// deployment says where and how a program runs.
type deployment struct {
	brokers int
	// instant says that the network has no delays and no faults.
	instant        bool
	instances      int
	threads        int
	standbys       int
	classicGroup   bool
	commitInterval time.Duration
	// smallBacklogs says that a few records count as a backlog. No input is large enough for the engine's defaults.
	smallBacklogs bool
}

// newScenario returns the scenario of a seed. Consecutive seeds take the hazards in turn, and every other one has none.
// Every tenth has a query with inner queries, every twentieth has events that are older than their tables, and as many join a
// table as of each event's time in Go, and in SQL. Another tenth runs without transactions, and another has Avro, a push query, a
// time zone or outliers.
func newScenario(seed uint64) *scenario {
	if all := hazards(); seed%2 == 0 {
		return all[seed/2%uint64(len(all))].newScenario(seed)
	}
	if seed%10 == 9 {
		return hazard{name: "none", shapes: nestedQueries()}.newScenario(seed)
	}
	if seed%10 == 5 {
		return hazard{name: "none", shapes: variedQueries()}.newScenario(seed)
	}
	if seed%10 == 3 {
		return withoutTransactions().newScenario(seed)
	}
	if seed%20 == 7 {
		return hazard{name: "none", shapes: []func(*generator){snapshotTopology}}.newScenario(seed)
	}
	if seed%20 == 17 {
		return hazard{name: "none", shapes: []func(*generator){asOfTopology}}.newScenario(seed)
	}
	if seed%20 == 11 {
		return hazard{name: "none", shapes: []func(*generator){asOfQueries}}.newScenario(seed)
	}
	return hazard{name: "none"}.newScenario(seed)
}

// newScenario returns the scenario of a seed with this hazard.
func (h hazard) newScenario(seed uint64) *scenario {
	dice := dice{rand.New(rand.NewPCG(seed, 1))}
	s := &scenario{seed: seed, hazard: h}
	s.program = s.hazard.newProgram(dice)
	s.offline = s.hazard.offline || !s.hazard.online && dice.oneIn(2)
	s.early = s.hazard.anytime && dice.oneIn(2)
	s.deployment = deployment{
		brokers:        oneOf(dice, 1, 1, 1, 1, 3),
		instances:      oneOf(dice, 1, 2, 2, 3),
		threads:        oneOf(dice, 1, 1, 2),
		standbys:       oneOf(dice, 0, 0, 1),
		classicGroup:   !s.isSQL() && dice.oneIn(3),
		commitInterval: oneOf(dice, 100*time.Millisecond, 100*time.Millisecond, 500*time.Millisecond),
	}
	s.smallBacklogs = seed%3 != 0 // not by the dice, which would change the scenarios of known seeds
	s.instant = s.brokers == 1 && dice.oneIn(3)
	s.instances = max(s.instances, s.hazard.instances)
	s.arrival = oneOf(dice, s.arrivals()...)
	if h.atLeastOnce && !dice.oneIn(4) { // the commit then begins before the output has failed
		s.commitInterval = time.Millisecond
	}
	if h.twists.bounded { // it takes one thread, and a second run would close its windows again
		s.instances = 1
		s.threads = 1
		return s
	}

	possible := s.disturbances()
	for phase := range s.rounds {
		for range oneOf(dice, 0, 1, 1, 2) {
			s.rounds[phase] = append(s.rounds[phase], oneOf(dice, possible...))
		}
	}
	return s
}

// arrivals returns the ways to write the second phase after which the result has to equal the batch's.
func (s *scenario) arrivals() []arrival {
	switch {
	case s.oneBacklog || s.hazard.twists.bounded:
		return []arrival{atOnce}
	case !s.timed:
		return []arrival{live}
	case s.isSQL() && len(s.inputs) == 2 && len(s.asOfTables) == 1 && !s.idles: // a join waits for what its table has
		return []arrival{whileDown, live}
	case s.push != "": // it puts only its backlog in order
		return []arrival{whileDown}
	case len(s.inputs) > 1: // a running task takes an input for empty until its next fetch, and goes on with the others
		return []arrival{whileDown}
	}

	all := []arrival{whileDown}
	if !s.instant {
		all = append(all, whilePaused)
	}
	if !s.idles { // otherwise a writer that is delayed is late
		all = append(all, live, live)
	}
	return all
}

// String describes the scenario in one line, which the flag -only matches.
func (s *scenario) String() string {
	var rounds []string
	for _, round := range s.rounds {
		var names []string
		for _, d := range round {
			names = append(names, d.name)
		}
		rounds = append(rounds, strings.Join(names, ","))
	}

	hazard := s.hazard.name
	if s.hazard.act != nil && s.offline {
		hazard += ",offline"
	}
	if s.hazard.atLeastOnce {
		hazard += ",atLeastOnce"
	}
	if s.early {
		hazard += ",early"
	}
	return fmt.Sprintf("hazard=%s %s arrival=%s disturbances=%s %s",
		hazard, s.program, s.arrival, strings.Join(rounds, "/"), s.deployment)
}

func (d deployment) String() string {
	return fmt.Sprintf("brokers=%d instant=%t instances=%d threads=%d standbys=%d classic=%t commit=%s smallBacklogs=%t",
		d.brokers, d.instant, d.instances, d.threads, d.standbys, d.classicGroup, d.commitInterval, d.smallBacklogs)
}

// program is a topology or some persistent queries, with the input and the result of a batch.
type program struct {
	// steps describe it.
	steps []string
	// inputs are the topics that it reads. The first is the one that hazards act on.
	inputs     []*input
	partitions int32
	// topology is nil for SQL, and statements is empty otherwise.
	topology   topology
	statements []string
	// push is a push query that gives the output instead of a topic, or is empty.
	push string
	// usesAvro says that all values are in Avro, and hasDoubles that the column price is a DOUBLE.
	usesAvro, hasDoubles bool
	// delay is how many ms later than usual the input's times are, and the run begins.
	delay int64
	// isTable says that only the last output record of a key counts.
	isTable bool
	// sums says that a record that is processed again changes a row. Only programs without transactions set it.
	sums bool
	// keyOf turns the key of an output record into the batch's form. It may be nil.
	keyOf func([]byte) string
	want  result
	// replacement is a statement that replaces the last query, and replaced is the result of a batch if it is accepted.
	replacement string
	replaced    result

	stateful      bool
	repartitioned bool
	// timed says that the result depends on the order between partitions, which limits how its input may arrive.
	timed bool
	// oneBacklog says that final windows feed an operator that is timed. The open windows of a task that has read all its input
	// hold nobody back, so such a program gets all phases at once.
	oneBacklog bool
	// asOfTables are the inputs of tables that are joined as of each event's time. tableLag is the grace period that all those
	// joins have, and olderThanTable says that the events precede such a table.
	asOfTables     map[string]bool
	tableLag       time.Duration
	olderThanTable bool
	// unorderedKeys says that the updates of a key in such a table may be out of time order.
	unorderedKeys bool
	// hasWatermarks says that its sources have some, and idles that the wall clock closes windows.
	hasWatermarks, idles bool
	fromEnd              bool
}

func (p *program) String() string {
	engine := "streams"
	if p.isSQL() {
		engine = "sql"
	}
	return fmt.Sprintf("%s[%s] partitions=%d", engine, strings.Join(p.steps, " "), p.partitions)
}

func (p *program) isSQL() bool { return p.topology == nil }

// input returns nil if the program does not read a topic.
func (p *program) input(topic string) *input {
	if i := slices.IndexFunc(p.inputs, func(in *input) bool { return in.topic == topic }); i >= 0 {
		return p.inputs[i]
	}
	return nil
}

// dice make the choices of a seed.
type dice struct{ *rand.Rand }

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

func (d dice) upTo(longest time.Duration) time.Duration {
	return time.Duration(1+d.Int64N(longest.Milliseconds())) * time.Millisecond
}

func oneOf[T any](d dice, choices ...T) T { return choices[d.IntN(len(choices))] }
