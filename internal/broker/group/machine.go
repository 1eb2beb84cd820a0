// Package group is one shard of groups and their committed offsets, as a machine: the
// group protocols with their members and epochs, offset commits, and their expiry. It has
// no goroutine, clock, I/O or randomness of its own. Package coordinator runs it on a
// partition of __consumer_offsets.
//
// It holds two kinds of state. Durable state is what Apply has read: the records of
// groups, and the offsets. Soft state is everything else: who has rejoined, parked calls,
// deadlines. Decisions change soft state immediately, and the rest by writing records. If
// their append fails, the engine drops the whole machine and replays the log into a new
// one. DESIGN.md describes how groups of several types live together.
package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Decision is one call on a shard. Constructors such as Join and CommitOffsets copy
// what they need of a request before they return, or in Decision.Keep. The lists in an
// output are valid until the next decision.
type Decision = machine.Decision[*Machine]

// Client identifies who sent a request, as DescribeGroups shows it.
type Client struct {
	ID   string // client.id
	Host string // the address as Java writes it, "/192.0.2.1"
}

// Stats are counts for the engine's metrics.
type Stats struct {
	// Groups and Offsets are how many exist now. Groups are counted by Type and State.
	Groups  [Unknown + 1][Stable + 1]int
	Offsets int
	// ConsumerOffsets is Offsets without the checkpoints of schedulers.
	ConsumerOffsets int
	// Rebalances are counted by Type, as Kafka counts them: the generations of classic groups that got an assignment,
	// and the epochs of other groups that began because a member joined, or subscriptions or topics changed.
	Rebalances [Unknown]uint64
	// OffsetCommits, OffsetDeletes and OffsetsExpired count partitions: committed,
	// deleted by request or with their topic, and expired.
	OffsetCommits, OffsetDeletes, OffsetsExpired uint64
	// UnknownRecords counts the records of types that no known release writes.
	UnknownRecords uint64
}

// Machine is one shard. It is not safe for concurrent use.
type Machine struct {
	o             Options
	groups        map[string]anyGroup    // every group with members or offsets has one
	shares        map[string]*shareGroup // the share groups among them
	changed       map[anyGroup]struct{}  // groups that may be in another state than the one that stats has
	offsets       offsets
	kept          keptOffsets
	foreign       map[string][]byte   // records of other types, key to value
	foreignGroups map[string]int      // how many of those belong to a group
	inherited     map[string]struct{} // the keys of the inherited records with members, until Loaded
	pending       pendingMembers
	deadlines     machine.Deadlines[func(*run)]
	cleanup       deadline
	// ended has the last marker of each producer that has ended a transaction lately. A commit that arrives late must not begin
	// another one.
	ended     map[int64]ending
	stats     Stats
	hashes    topicHashes
	histories map[string]*rebalanceHistory // by group
	timeouts  knownTimeouts
	decision  run    // the last one, whose memory is used again
	cut       []byte // what records were cut from last; the rest is free
}

var _ machine.Machine = (*Machine)(nil)

// New returns a machine without groups.
func New(o Options) *Machine {
	return &Machine{
		o:             o,
		groups:        make(map[string]anyGroup),
		shares:        make(map[string]*shareGroup),
		changed:       make(map[anyGroup]struct{}),
		histories:     make(map[string]*rebalanceHistory),
		offsets:       newOffsets(),
		kept:          make(keptOffsets),
		foreign:       make(map[string][]byte),
		foreignGroups: make(map[string]int),
		inherited:     make(map[string]struct{}),
		pending:       pendingMembers{byHost: make(map[string]int)},
		ended:         make(map[int64]ending),
		cleanup:       deadline{Of: (*run).cleanup},
	}
}

// Loaded implements machine.Machine. Groups become what their last records describe,
// and their members have one session timeout to show that they are alive. A group that
// is larger than group.max.size rebalances. Members from before a restore of the cluster are removed.
func (m *Machine) Loaded(env machine.Env) (machine.Output, error) {
	r := run{m: m, env: env}
	for _, id := range sortedKeys(m.groups) {
		if err := m.groups[id].loaded(&r); err != nil {
			return machine.Output{}, fmt.Errorf("group: %w", err)
		}
		if g := m.groups[id]; g.size() > 0 {
			m.rebalanceHistory(id).open(g)
		}
	}
	r.evictInherited()
	r.putBy()
	r.settleKept()
	if len(m.groups)+len(m.kept) > 0 {
		m.deadlines.Set(&m.cleanup, env.Now.Add(m.o.CheckInterval))
	}
	return r.end(), nil
}

// Expire implements machine.Machine.
func (m *Machine) Expire(env machine.Env) machine.Output {
	r := run{m: m, env: env}
	for {
		d := m.deadlines.Passed(env.Now)
		if d == nil {
			return r.end()
		}
		d.Of(&r)
	}
}

// NextExpiry implements machine.Machine. It may be too early, but never too late.
func (m *Machine) NextExpiry() time.Time { return m.deadlines.Next() }

// Idle implements machine.Machine.
func (m *Machine) Idle() bool { return len(m.groups)+len(m.foreign)+len(m.kept) == 0 }

// Stats returns the counts since New. They are valid until the next decision.
func (m *Machine) Stats() *Stats {
	m.stats.Offsets = m.offsets.count
	m.stats.ConsumerOffsets = m.offsets.count - m.offsets.checkpoints
	return &m.stats
}

// create adds an empty group. Until a member joins, it only keeps offsets.
func (m *Machine) create(id string) *classic {
	g := newClassic(id)
	m.put(g)
	return g
}

// setState moves a group to another state and remembers the last one.
func (m *Machine) setState(g *classic, s State, nowMs int64) {
	g.previous, g.state, g.since = g.state, s, nowMs
	m.recount(g)
	m.changed[g] = struct{}{}
}

// forgetUnused removes a group that nothing is known about. A client that joins and
// never comes back leaves no trace, neither here nor in the log.
func (m *Machine) forgetUnused(g *classic) {
	if g.state == Empty && g.stored == nil && len(g.pending) == 0 && m.offsets.groups[g.id] == nil && m.groups[g.id] == anyGroup(g) {
		m.forget(g)
	}
}

// run is one decision in progress.
type run struct {
	m   *Machine
	env machine.Env
	out machine.Output
	// producer is whose transaction the decision's records belong to, or nil.
	producer *machine.Producer
	// heirs are what restored returns, once it was called.
	heirs map[wire.UUID]*metadata.Topic
}

// mostReused limits the memory that one decision leaves to the next.
const mostReused = 64

func decide(f func(r *run)) Decision {
	return Decision{Decide: func(m *Machine, env machine.Env) machine.Output {
		r := &m.decision
		out := machine.Output{Records: r.out.Records[:0], Replies: r.out.Replies[:0]}
		if cap(out.Records)+cap(out.Replies) > mostReused {
			out = machine.Output{}
		}
		*r = run{m: m, env: env, out: out}
		f(r)
		if !m.cleanup.IsSet() && (len(m.groups) > 0 || len(r.out.Records) > 0) {
			m.deadlines.Set(&m.cleanup, env.Now.Add(m.o.CheckInterval))
		}
		return r.end()
	}}
}

// end returns the output of the decision.
func (r *run) end() machine.Output {
	for g := range r.m.changed {
		r.m.recount(g)
		r.keep(g)
	}
	clear(r.m.changed)
	r.out.Applied = true
	return r.out
}

// read is decide for an f that returns no records.
func read(f func(r *run)) Decision {
	d := decide(f)
	d.ReadOnly = true
	return d
}

func (r *run) reply(body any) { r.out.Reply(r.env.Ticket, body) }

// record writes a record and applies it, so that the rest of the decision sees what it
// changes.
func (r *run) record(key, value []byte) {
	r.append(machine.Record{Key: key, Value: value, Producer: r.producer})
}

func (r *run) append(rec machine.Record) {
	if err := r.m.Apply(rec); err != nil {
		panic(fmt.Sprintf("group: refused its own record: %v", err))
	}
	r.out.Records = append(r.out.Records, rec)
}

func (r *run) nowMs() int64 { return r.env.Now.UnixMilli() }

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}
