// Package txn is one shard of transactions, as a machine: which producer may use a transactional id, which partitions
// its transaction has written to, and how the transaction ends (KIP-98, KIP-360, KIP-890). It has no goroutine, clock,
// I/O or randomness of its own. Package coordinator runs it on a partition of __transaction_state.
//
// A transaction ends in two steps. First its outcome is written to the shard's log. From then on it cannot change. Then
// the leader of each partition that the transaction has written to puts a marker into its log, however often it has to
// be asked. Only after that can the producer begin the next transaction.
package txn

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/wall"
)

// Decision is one call on a shard. Constructors such as Init and End copy what they need of a request before they return.
type Decision = machine.Decision[*Machine]

// State is the state of a transactional id. The numbers are those in Kafka's records.
type State int8

// The states of a transactional id.
const (
	Empty             State = iota // no transaction since its producer was initialised
	Ongoing                        // a transaction has partitions
	PrepareCommit                  // it will be committed, and markers are being written
	PrepareAbort                   // it will be aborted, and markers are being written
	CompleteCommit                 // the last transaction was committed
	CompleteAbort                  // the last transaction was aborted
	Dead                           // the id is forgotten
	prepareEpochFence              // only in Kafka, and there only in memory
)

var states = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String returns the name that Kafka shows.
func (s State) String() string { return states[s] }

// ParseState returns the state with a name that Kafka shows. ok is false if there is none.
func ParseState(name string) (s State, ok bool) {
	i := slices.Index(states[:], name)
	return State(max(i, 0)), i >= 0
}

// preparing reports whether the outcome is known and not every partition has its marker.
func (s State) preparing() bool { return s == PrepareCommit || s == PrepareAbort }

// Versions of the transaction protocol (the feature transaction.version).
const (
	// Classic is the protocol of clients before Kafka 4.0.
	Classic int16 = 0
	// EpochPerTransaction gives the producer another epoch after each transaction, so that nothing that arrives late
	// can count for the next one (KIP-890). Partitions are added by the brokers that get the records.
	EpochPerTransaction int16 = 2
)

// Partition is a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Index, b.Index))
}

// Options configure a shard.
type Options struct {
	// MaxTimeout is the longest timeout that a producer may ask for: transaction.max.timeout.ms.
	MaxTimeout time.Duration
	// Expiration is how long an unused transactional id is remembered: transactional.id.expiration.ms.
	Expiration time.Duration
}

// Stats are counts for the engine's metrics.
type Stats struct {
	// Transactions are the transactional ids that exist now, counted by State.
	Transactions [Dead]int
	// Commits, Aborts and Timeouts count the transactions that ended. One that timed out is an abort, too.
	Commits, Aborts, Timeouts uint64
}

// Machine is one shard. It is not safe for concurrent use.
type Machine struct {
	o         Options
	txns      map[string]*transaction
	deadlines machine.Deadlines[timer]
	stats     Stats
	// storedAt is the time of the last decision that has returned a record. It is zero while the log is replayed.
	storedAt time.Time
}

var _ machine.Machine = (*Machine)(nil)

// New returns a machine that knows no transactional ids.
func New(o Options) *Machine { return &Machine{o: o, txns: make(map[string]*transaction)} }

// transaction is what is known about a transactional id: the durable entry, and what a decision keeps in memory.
type transaction struct {
	entry
	id string
	// lastEpoch is the producer's epoch before the last change that its client knows of, or -1. A request that names it
	// is a retry (KIP-360).
	lastEpoch int16
	// lostEpochs is how many lost records follow the last one about this id, while the log is replayed; see SkipLost.
	lostEpochs int64
	// unmarked are the partitions that have no marker yet, and asked how many requests for markers are under way.
	unmarked map[Partition]bool
	asked    int
	failures int              // to write markers, in a row
	waiting  []machine.Ticket // callers of AwaitMarkers
	due      machine.Deadline[timer]
	retry    machine.Deadline[timer]
}

// timer is what a deadline is about.
type timer struct {
	t     *transaction
	retry bool // markers are to be written again
}

// entry is the durable state of a transactional id.
type entry struct {
	state      State
	producer   int64
	epoch      int16
	previous   int64 // the producer id before this one, or -1
	next       int64 // the producer id from the end of this transaction on, or -1 if it stays
	timeout    int32 // ms
	version    int16 // of the protocol with which the transaction was last changed
	started    int64 // ms since 1970, or -1
	updated    int64 // ms since 1970
	partitions []Partition
}

// Producer epochs. The last one is never given to a client: it ends the last transaction of an id.
const (
	lastEpoch = math.MaxInt16
	noEpoch   = -1
	noID      = -1
)

// exhausted reports whether the producer id has no epochs left for its client.
func (e *entry) exhausted() bool { return e.epoch >= lastEpoch-1 }

// countsFrom returns the time from which the timeout or the expiration counts, by the clock of the entry's writer.
func (e *entry) countsFrom() time.Time {
	if e.state == Ongoing {
		return time.UnixMilli(e.started)
	}
	return time.UnixMilli(e.updated)
}

// bump moves to the next epoch, if there is one.
func (e *entry) bump() { e.epoch = min(e.epoch, lastEpoch-1) + 1 }

// Loaded implements machine.Machine. Markers that may be missing are written again. Transactions that were open in
// a restore point are aborted.
func (m *Machine) Loaded(env machine.Env) (machine.Output, error) {
	r := run{m: m, env: env}
	for _, id := range slices.Sorted(maps.Keys(m.txns)) {
		t := m.txns[id]
		m.schedule(t, wall.Past(env.Now, t.countsFrom()))

		switch {
		case t.lostEpochs > 0:
			r.fenceLost(t)
		case t.state.preparing():
			r.mark(t, &t.entry)
		case t.state == Ongoing && r.predatesRestore(t.producer):
			r.fence(t)
		}
	}
	return r.out, nil
}

// schedule sets when a transaction times out, or when an unused id expires. from needs a monotonic reading: with the
// times in the entry, a clock that jumps forward would abort a healthy transaction, and one that jumps back would keep a
// dead one open, which blocks all readers of committed records.
func (m *Machine) schedule(t *transaction, from time.Time) {
	switch {
	case t.state == Ongoing:
		m.deadlines.Set(&t.due, from.Add(time.Duration(t.timeout)*time.Millisecond))
	case t.state.preparing():
		m.deadlines.Stop(&t.due)
	default:
		m.deadlines.Set(&t.due, from.Add(m.o.Expiration))
	}
}

// NextExpiry implements machine.Machine. It may be too early, but never too late.
func (m *Machine) NextExpiry() time.Time { return m.deadlines.Next() }

// Expire implements machine.Machine.
func (m *Machine) Expire(env machine.Env) machine.Output {
	r := run{m: m, env: env}
	for {
		d := m.deadlines.Passed(env.Now)
		switch {
		case d == nil:
			return r.out
		case d.Of.retry:
			r.mark(d.Of.t, &d.Of.t.entry)
		case d.Of.t.state == Ongoing:
			m.stats.Timeouts++
			r.fence(d.Of.t)
		default:
			r.out.Records = append(r.out.Records, machine.Record{Key: key(d.Of.t.id)})
		}
	}
}

// Idle implements machine.Machine.
func (m *Machine) Idle() bool { return len(m.txns) == 0 }

// Stats returns the counts since New.
func (m *Machine) Stats() Stats { return m.stats }

// run is one decision in progress.
type run struct {
	m   *Machine
	env machine.Env
	out machine.Output
}

func decide(f func(r *run)) Decision {
	return Decision{Decide: func(m *Machine, env machine.Env) machine.Output {
		r := run{m: m, env: env}
		f(&r)
		return r.out
	}}
}

// read is decide for an f that returns no records.
func read(f func(r *run)) Decision {
	d := decide(f)
	d.ReadOnly = true
	return d
}

func (r *run) reply(body any) { r.out.Reply(r.env.Ticket, body) }

func (r *run) nowMs() int64 { return r.env.Now.UnixMilli() }

// store makes e the state of a transactional id.
func (r *run) store(t *transaction, e *entry) {
	r.m.storedAt = r.env.Now
	e.updated = r.nowMs()
	r.out.Records = append(r.out.Records, machine.Record{Key: key(t.id), Value: e.value()})
}
