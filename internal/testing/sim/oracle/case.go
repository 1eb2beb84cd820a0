package oracle

import (
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams"
)

// Output is the topic that a Case writes.
const Output = output

// Case is a generated topology with its input and the answer of a batch, for a driver that needs no broker.
type Case struct {
	// Partitions has the sizes of the inputs.
	Partitions map[string]int32
	// Idles says that the wall clock closes windows, so a task that rests for seconds makes records late.
	Idles bool
	// OneBacklog says that all phases must be written before the start.
	OneBacklog bool
	// Merges says that a task merges inputs by their time, so it must hear of a new backlog in all of them at once.
	Merges bool
	// AwaitsPartitions says that watermarks wait for each partition, so their backlogs may be written one after another.
	AwaitsPartitions bool
	// TableLag is how long after its stream the updates of a table may be written without a wrong result. Later ones must be
	// reported.
	TableLag time.Duration

	program *program
}

// NewCase returns the case of a seed. Every other one has a join with a table.
func NewCase(seed uint64) *Case {
	shapes := []func(*generator){anyTopology}
	if seed%2 == 1 {
		shapes = []func(*generator){asOfTopology, asOfTopology, asOfTopology, snapshotTopology}
	}

	p := hazard{shapes: shapes, twists: twists{instant: true}}.newProgram(dice{rand.New(rand.NewPCG(seed, 2))})
	c := &Case{Partitions: map[string]int32{}, Idles: p.idles, OneBacklog: p.oneBacklog, TableLag: p.tableLag, program: p}
	for _, in := range p.inputs {
		c.Partitions[in.topic] = in.partitions
	}

	c.Merges = len(p.inputs)-len(p.asOfTables) > 1
	c.AwaitsPartitions = p.hasWatermarks && !p.idles && !c.Merges
	return c
}

// String describes the case in one line.
func (c *Case) String() string { return c.program.String() }

// Build adds the topology to a builder.
func (c *Case) Build(b *streams.Builder) { c.program.topology(b) }

// Phases returns the input, whose records have no partition yet. tables has the records of tables with the option AsOf.
func (c *Case) Phases() (others, tables [phases][]*kgo.Record) {
	for _, in := range c.program.inputs {
		to := &others
		if c.program.asOfTables[in.topic] {
			to = &tables
		}

		for phase, records := range in.phases {
			for _, r := range records {
				value, _ := r.encode() // it has nothing that JSON cannot hold
				raw := &kgo.Record{
					Topic:     in.topic,
					Partition: -1,
					Key:       []byte(r.key),
					Value:     value,
					Timestamp: time.UnixMilli(r.time),
				}
				to[phase] = append(to[phase], raw)
			}
		}
	}
	return others, tables
}

// OlderThanTable reports whether events are older than a whole table, which must be reported.
func (c *Case) OlderThanTable() bool { return c.program.olderThanTable }

// UnorderedKeys reports whether the updates of a key may be out of time order, which is reported too.
func (c *Case) UnorderedKeys() bool { return c.program.unorderedKeys }

// Check returns how the records of Output differ from the batch's answer, or nil.
func (c *Case) Check(written []*kgo.Record) error {
	var records []record
	for _, r := range written {
		records = append(records, c.program.decodeOutput(r, func(value []byte, to *row) error {
			return json.Unmarshal(value, to)
		}))
	}
	if c.program.isTable {
		records = latest(records)
	}

	if d := compare(resultOf(records), c.program.want); !d.none() {
		return errors.New(d.String())
	}
	return nil
}
