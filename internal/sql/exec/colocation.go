package exec

import (
	"cmp"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

const (
	// earlyKeys is how many records a task remembers the keys of, although nothing is suspicious yet.
	earlyKeys = 256
	// maxRememberedKeys limits the memory of a colocation to about 2 MiB.
	maxRememberedKeys = 50_000
)

// repartitionAdvice is the remedy for keys in the wrong partitions.
const repartitionAdvice = "SET '" + settings.Repartition + "'='always', and start the query again; " +
	"for a persistent one, drop its result with DELETE TOPIC first"

// Colocations knows which sources of a plan must have equal keys in the same partitions, and what their records have shown so
// far. It is safe for concurrent use.
type Colocations struct{ byRead map[string]*colocation }

// colocation is a group of sources that a step with state reads without a repartition topic.
type colocation struct {
	reads []*plan.Step
	// required is the partitioner of the repartition topics that the sources have to meet, or empty if there are none.
	required plan.Partitioner
	// isCopied says that no step has state, and that only the order of a table's rows depends on its partitions. A key that
	// moves does no harm unless the query still has older records to read, so such a query only warns, and only then.
	isCopied bool
	// candidates explain all keys so far.
	candidates         atomic.Uint32
	hasSpreadEmptyKeys atomic.Bool

	mu     sync.Mutex // guards what follows
	seed   maphash.Seed
	places map[uint64]place // by the hashes of keys
	warned bool
}

// place is where a key was seen.
type place struct {
	read      *plan.Step
	partition int32
}

// NewColocations returns the groups of a plan.
func NewColocations(p *plan.Plan) *Colocations {
	c := &Colocations{byRead: map[string]*colocation{}}
	c.groupOf(p.Root)
	c.watchCopy(p.Root)

	for _, group := range c.byRead {
		candidates := allPartitioners
		for _, read := range group.reads {
			if sampled := read.Op.(*plan.Read).Placement.Partitioners; sampled != nil {
				candidates &= setOf(sampled...)
			}
		}
		if group.required != "" {
			candidates = setOf(group.required)
		}
		group.candidates.Store(candidates)
		group.seed = maphash.MakeSeed()
	}
	return c
}

// groupOf returns the sources whose partitions the rows of a step are still in.
func (c *Colocations) groupOf(s *plan.Step) *colocation {
	var inputs []*colocation
	for _, in := range s.Inputs {
		inputs = append(inputs, c.groupOf(in))
	}

	switch op := s.Op.(type) {
	case *plan.Read:
		if keys, _ := op.Source.Part(plan.KeyRole); len(keys) > 0 && op.Source.Window == nil {
			return &colocation{reads: []*plan.Step{s}}
		}
	case *plan.Rekey:
		if op.Repartition {
			return &colocation{required: cmp.Or(s.Keys.Partitioner, plan.Murmur2)}
		}
	case *plan.KeyJoin:
		if op.ForeignKey != nil {
			inputs[1].required = plan.Murmur2
			c.watch(inputs[1])
			return c.watch(inputs[0])
		}

		inputs[0].reads = append(inputs[0].reads, inputs[1].reads...)
		inputs[0].required = cmp.Or(inputs[0].required, inputs[1].required)
		return c.watch(inputs[0])
	case *plan.Aggregate:
		if !op.Repartition || s.Inputs[0].Table {
			c.watch(inputs[0])
		}
	case *plan.Filter:
		if s.Table {
			return c.watch(inputs[0])
		}
		return inputs[0]
	}
	return &colocation{}
}

// watchCopy watches a table whose rows reach the result through steps without state.
func (c *Colocations) watchCopy(s *plan.Step) {
	for s.Table && (plan.Is[*plan.Project](s) || plan.Is[*plan.Limit](s)) {
		s = s.Inputs[0]
	}

	if s.Table && plan.Is[*plan.Read](s) {
		c.watch(c.groupOf(s)).isCopied = true
	}
}

func (c *Colocations) watch(group *colocation) *colocation {
	for _, read := range group.reads {
		c.byRead[read.Name] = group
	}
	return group
}

// CheckTables checks the keys that the tables of a plan have now. A query that continues has read most of them before, and would
// never see them again. sample returns the number of partitions of a topic, and some of its records.
func (c *Colocations) CheckTables(
	ctx context.Context, p *plan.Plan, env Env, sample func(topic string) (partitions int, records []*kgo.Record),
) error {
	for _, name := range slices.Sorted(maps.Keys(c.byRead)) {
		reads := c.byRead[name].reads
		read := reads[slices.IndexFunc(reads, func(s *plan.Step) bool { return s.Name == name })]
		if !read.Table || c.byRead[name].isCopied || p.StartsAtEnd(sourceOf(read)) {
			continue
		}

		partitions, records := sample(sourceOf(read).Topic)
		if err := c.checkRecords(ctx, read, env, partitions, records); err != nil {
			return err
		}
	}
	return nil
}

func (c *Colocations) checkRecords(ctx context.Context, read *plan.Step, env Env, partitions int, records []*kgo.Record) error {
	var at Position
	warn := func(err error) { env.OnFault(Fault{at, Warning, err}) }
	w := c.newKeyWatch(read, int32(partitions), warn)
	if w == nil {
		return nil
	}

	keys := NewKeyCodec(sourceOf(read), env.Registry)
	for _, record := range records {
		if record.Key == nil {
			continue
		}
		k, err := keys.Decode(ctx, serde.Field{SchemaHeader: LastHeader(record.Headers, schema.KeyHeader)}, record.Key)
		if err != nil { // the query reports that itself
			continue
		}

		at = Position{record.Topic, record.Partition, record.Offset}
		if err := w.check(ctx, record, &k); err != nil {
			warn(err)
			return Fault{at, Warning, err}
		}
	}
	return nil
}

// keyWatch checks the keys of one partition of a source.
type keyWatch struct {
	*colocation
	*locator
	read       *plan.Step
	warn       func(error)
	remembered int
	// settled is the only candidate once the early keys are remembered, or 0. It is for keys whose bytes are hashed as they are.
	settled     partitionerSet
	partitioner streams.Partitioner
}

// newKeyWatch returns nil if the keys of a Read step cannot be in the wrong partition.
func (c *Colocations) newKeyWatch(read *plan.Step, partitions int32, warn func(error)) *keyWatch {
	group := c.byRead[read.Name]
	if group == nil || partitions <= 1 {
		return nil
	}
	return &keyWatch{colocation: group, locator: newLocator(sourceOf(read), int(partitions)), read: read, warn: warn}
}

// check returns an error if a key is certainly in the wrong partition. It warns once if no common partitioner explains the keys,
// because it cannot remember them all.
func (w *keyWatch) check(ctx context.Context, record *kgo.Record, k *Key) error {
	before := w.candidates.Load()
	if before == w.settled && before != 0 && w.partitioner(record.Key, w.partitions) == record.Partition {
		return nil
	}
	if k.hasNull() {
		return nil
	}
	if len(record.Key) == 0 {
		w.checkEmptyKey(ctx, before, record, k)
		return nil
	}

	after := w.narrow(ctx, before, record, k)
	if after == before && after != 0 && w.remembered == earlyKeys {
		if w.format == format.Kafka && bits.OnesCount32(after) == 1 {
			w.settled = after
			w.partitioner = partitioners[bits.TrailingZeros32(after)].partition
		}
		return nil
	}

	if w.required != "" && after == 0 {
		return fmt.Errorf("the key is not in the partition in which the join looks for it, which the partitioner %s chooses; %s",
			w.required, repartitionAdvice)
	}
	if after != before {
		w.candidates.And(after)
	}

	w.remembered = min(w.remembered+1, earlyKeys)
	other, isFirstDoubt := w.remember(k, record.Partition, after)
	if other.partition != record.Partition && !w.isCopied {
		return fmt.Errorf("the same key is in partition %d of topic %s, so its rows do not meet; %s",
			other.partition, sourceOf(other.read).Topic, repartitionAdvice)
	}
	if isFirstDoubt {
		w.warn(fmt.Errorf("no common partitioner explains the partitions of the keys in %s, so the results are wrong "+
			"unless equal keys share a partition; to be safe, %s", w.topics(), repartitionAdvice))
	}
	return nil
}

// checkEmptyKey only warns, once. librdkafka spreads empty keys like null ones, and they usually mean no key.
func (w *keyWatch) checkEmptyKey(ctx context.Context, candidates partitionerSet, record *kgo.Record, k *Key) {
	if w.narrow(ctx, candidates, record, k) == 0 && !w.hasSpreadEmptyKeys.Swap(true) {
		w.warn(fmt.Errorf("empty keys may be in several partitions, so the results for that key may be wrong; if they matter, %s",
			repartitionAdvice))
	}
}

// remember returns where a key was first seen, and whether the candidates have just run out.
func (w *keyWatch) remember(k *Key, partition int32, candidates partitionerSet) (first place, isFirstDoubt bool) {
	w.encoded = types.AppendRow(w.encoded[:0], k.Values)
	hash := maphash.Bytes(w.seed, w.encoded)

	w.mu.Lock()
	defer w.mu.Unlock()

	first, seen := w.places[hash]
	if !seen {
		if w.places == nil || len(w.places) == maxRememberedKeys {
			w.places = map[uint64]place{}
		}
		first = place{w.read, partition}
		w.places[hash] = first
	}

	isFirstDoubt = candidates == 0 && !w.warned
	w.warned = w.warned || isFirstDoubt
	return first, isFirstDoubt
}

func (c *colocation) topics() string {
	var names []string
	for _, read := range c.reads {
		names = append(names, "topic "+sourceOf(read).Topic)
	}
	return strings.Join(names, " and ")
}

func sourceOf(read *plan.Step) *plan.Source { return read.Op.(*plan.Read).Source }
