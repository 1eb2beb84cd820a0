package oracle

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The topics of a scenario.
const (
	events  = "events"  // a stream
	others  = "others"  // the right side of a join of streams
	orders  = "orders"  // a table
	users   = "users"   // the right side of a join with a table
	owners  = "owners"  // the right side of a join by a foreign key
	lookups = "lookups" // a global table
	output  = "results"
)

// The input arrives in two phases, and a hazard happens between them. All times are in ms since 1970, and precede the start of a
// synctest bubble. The phases are hours apart, so no window has records of both.
const (
	phases = 2

	bubbleStart = 946_684_800_000
	hour        = 3_600_000
	firstTime   = bubbleStart - 12*hour
	phaseGap    = 4 * hour
	phaseLength = 20 * 60_000
	// timeStep is coarse, so that records often meet the bounds of windows.
	timeStep = 500
	// lateTime is the time of the record that misses its window.
	lateTime = firstTime - 2*hour
)

const (
	keyCount = 9
	// closerWaves is one more than the operators in a chain that may hold records back.
	closerWaves = 4
	// maxPartitions is a multiple of each number of partitions that a topic may have.
	maxPartitions = 12
	largeBytes    = 2_000_000
)

// row is the value of every record. In the input, N is 1 and Total identifies the record. Aggregates add both.
//
// A row whose N is 0 is a closer or an empty group, and is no part of a result. Closers end the input: they are hours later than
// the rest, pass all filters, keep their keys, and reach every partition. So they close all windows.
type row struct {
	N     int64   `json:"n"`
	Total int64   `json:"total"`
	Price float64 `json:"price,omitempty"`
	Pad   string  `json:"pad,omitempty"`
}

// record is a record of a batch.
type record struct {
	key string
	row
	time    int64
	deleted bool
}

// input is a topic with what will be written to it.
type input struct {
	topic      string
	partitions int32
	phases     [phases][]record
	// crc32 places keys as librdkafka does.
	crc32 bool
}

// all returns the records of all phases.
func (in *input) all() (records []record) {
	for _, phase := range in.phases {
		records = append(records, phase...)
	}
	return records
}

// twists are the unusual features that a hazard gives to a program or its input.
type twists struct {
	slow, stuck, large, late, ahead, fromEnd, crc32, bounded bool
	// instant says that the program's functions take no time.
	instant bool
}

// generator makes a program and its input.
type generator struct {
	dice
	twists
	*program
	// disorder is how far a record of a stream may be behind an earlier one, in ms.
	disorder int64
	lastID   int64
	names    int
}

func newGenerator(d dice, t twists) *generator {
	p := &program{partitions: oneOf[int32](d, 1, 2, 3, 3, 4, 4), fromEnd: t.fromEnd, asOfTables: map[string]bool{}}
	return &generator{dice: d, twists: t, program: p, disorder: oneOf[int64](d, 0, 0, 3000)}
}

// step describes the next part of the program, and returns a name for it.
func (g *generator) step(format string, args ...any) string {
	g.steps = append(g.steps, fmt.Sprintf(format, args...))
	g.names++
	return fmt.Sprint("s", g.names)
}

func (g *generator) addInput(topic string) *input {
	in := &input{topic: topic, partitions: g.partitions}
	g.inputs = append(g.inputs, in)
	return in
}

// streamInput returns events that are in the order of their time, up to the disorder.
func (g *generator) streamInput(topic string) *input {
	in := g.addInput(topic)
	count := oneOf(g.dice, 30, 100, 100, 400)
	if g.slow {
		count = 400
	}

	keyAt := g.skew(count)
	for phase := range in.phases {
		for i := range count {
			r := g.newRecord(keyAt(i), timeAt(phase, i, count))
			r.time -= g.Int64N(g.disorder/timeStep+1) * timeStep
			in.phases[phase] = append(in.phases[phase], r)
		}
	}

	if topic == events {
		g.twist(&in.phases[1][count/2])
	}
	g.addClosers(in)
	return in
}

// twist changes one event as the hazard says.
func (g *generator) twist(r *record) {
	switch {
	case g.large:
		r.Pad = strings.Repeat("x", largeBytes)
	case g.late:
		r.time = lateTime
	case g.ahead:
		r.time = bubbleStart + hour/2 // the brokers accept up to an hour
	}
}

// skew returns the key for each position in a phase. The keys decide how long the backlog of each partition is, and which times
// it covers.
func (g *generator) skew(count int) func(i int) string {
	kind := g.IntN(3)
	return func(i int) string {
		switch {
		case (kind == 0 || g.slow) && !g.oneIn(5):
			return keyName(0)
		case kind == 1 && !g.oneIn(10):
			return keyName(int64(i * keyCount / count))
		}
		return keyName(g.Int64N(keyCount))
	}
}

// tableInput returns updates and deletions. No update has the time of an event, so a join is never in doubt.
func (g *generator) tableInput(topic string) *input {
	in := g.addInput(topic)
	count := oneOf(g.dice, 15, 60, 200)
	for phase := range in.phases {
		for i := range count {
			r := g.newRecord(keyName(g.Int64N(keyCount)), timeAt(phase, i, count)+1)
			r.deleted = g.oneIn(4)
			in.phases[phase] = append(in.phases[phase], r)
		}

		// Only the last updates of a key show in a result, so some keys end with a deletion that is overtaken at once.
		for i := range int64(keyCount) {
			if end := timeAt(phase, count, count) + 1; g.oneIn(3) {
				deletion := record{key: keyName(i), time: end, deleted: true}
				in.phases[phase] = append(in.phases[phase], deletion, g.newRecord(deletion.key, end))
			}
		}
	}

	g.addClosers(in)
	return in
}

// changingInput returns a table that has all keys before the first event, and changes among the events.
func (g *generator) changingInput(topic string) *input {
	var initial []record
	for i := range int64(keyCount) {
		initial = append(initial, g.newRecord(keyName(i), firstTime-hour))
	}

	in := g.tableInput(topic)
	in.phases[0] = append(initial, in.phases[0]...)
	return in
}

// staticInput returns a table whose last update precedes all events.
func (g *generator) staticInput(topic string) *input { return g.shiftedInput(topic, -hour) }

// snapshotInput returns a table whose first update follows all events.
func (g *generator) snapshotInput(topic string) *input { return g.shiftedInput(topic, phaseGap+hour) }

// shiftedInput returns a table whose updates are all in the first phase, with times that are later by some ms.
func (g *generator) shiftedInput(topic string, shift int64) *input {
	in := g.tableInput(topic)
	for i := range in.phases[0] {
		in.phases[0][i].time += shift
	}

	in.phases[1] = nil
	g.addClosers(in)
	return in
}

// lookupInput returns a global table with most of the keys that some events refer to. Each phase brings the keys for its events.
func (g *generator) lookupInput(of *input) *input {
	in := g.addInput(lookups)
	in.partitions = oneOf[int32](g.dice, 1, 2)

	seen := map[string]bool{}
	for phase, records := range of.phases {
		for _, r := range records {
			key := lookupKey(r.key, r.row)
			if !seen[key] && !g.oneIn(5) {
				in.phases[phase] = append(in.phases[phase], g.newRecord(key, firstTime-hour))
			}
			seen[key] = true
		}
	}
	return in
}

func (g *generator) newRecord(key string, time int64) record {
	g.lastID++
	return record{key: key, row: row{N: 1, Total: g.lastID}, time: time}
}

// addClosers leaves them out if the end of the input closes the windows.
func (g *generator) addClosers(in *input) {
	if g.bounded {
		return
	}

	keys := closerKeys()
	for wave := range int64(closerWaves) {
		for _, key := range keys {
			in.phases[phases-1] = append(in.phases[phases-1], record{key: key, time: firstTime + phases*phaseGap + wave*hour})
		}
	}
}

// closerKeys returns a key for each partition.
func closerKeys() (keys []string) {
	covered := map[int32]bool{}
	for i := 0; len(keys) < maxPartitions; i++ {
		key := fmt.Sprint("z", i)
		if partition := javaPartition(key, maxPartitions); !covered[partition] {
			covered[partition] = true
			keys = append(keys, key)
		}
	}
	return keys
}

func javaPartition(key string, partitions int32) int32 {
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("")
	return int32(partitioner.Partition(&kgo.Record{Key: []byte(key)}, int(partitions)))
}

func timeAt(phase, i, count int) int64 {
	return firstTime + int64(phase)*phaseGap + int64(i*phaseLength/count)/timeStep*timeStep
}

func keyName(n int64) string { return fmt.Sprint("k", n) }

func milliseconds(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }
