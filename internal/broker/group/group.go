package group

import (
	"fmt"
	"strings"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Type is the protocol that a group follows.
type Type uint8

// The types of groups.
const (
	Classic  Type = iota // JoinGroup and SyncGroup; also groups that only keep offsets
	Consumer             // KIP-848
	Share                // KIP-932
	Streams              // KIP-1071
	Unknown              // a type that this version does not serve
)

var types = [...]string{"classic", "consumer", "share", "streams", "unknown"}

// String returns the name that Kafka shows.
func (t Type) String() string { return types[t] }

// State is the state of a group. Not every type has all states.
type State uint8

// The states of a group.
const (
	Dead                State = iota // it does not exist
	Empty                            // it has no members, but may have offsets
	PreparingRebalance               // classic: its members are asked to rejoin
	CompletingRebalance              // classic: its leader is computing the assignment
	NotReady                         // streams: topics of its topology are missing
	Assigning                        // the target assignment is out of date
	Reconciling                      // members are moving to the target assignment
	Stable                           // every member has its assignment, or can fetch it
)

var states = [...]string{"Dead", "Empty", "PreparingRebalance", "CompletingRebalance", "NotReady", "Assigning", "Reconciling", "Stable"}

// String returns the name that Kafka shows.
func (s State) String() string { return states[s] }

// anyGroup is a group of any type, as far as the shard has to know it. All types share
// one namespace of ids, and the offsets in Machine.offsets.
type anyGroup interface {
	common() *base
	kind() Type
	status() State
	// listedType is the protocol type in ListGroups.
	listedType() string
	size() int
	// generationID is the epoch or generation, and seats are the members, for the history.
	generationID() int32
	seats() []Seat

	// loaded starts deadlines and other soft state after the last record of the log.
	loaded(r *run) error
	// evictInherited removes the members that come from a restore point. It is called after loaded.
	evictInherited(r *run)
	// snapshot emits the group's records, without its offsets.
	snapshot(emit func(machine.Record))
	// expired reports whether the group can be deleted: it has no members, and no offsets
	// are left.
	expired(r *run) bool
	// delete writes the tombstones of its records. The group has no members.
	delete(r *run)
	// stop ends everything that would call the group again: it is about to be forgotten.
	stop(m *Machine)

	// subscribes reports whether members read the topic, so that its offsets are in use.
	subscribes(topic string) bool
	// unused reports whether offsets that nobody subscribes to can expire. since is when
	// they came out of use, in ms since 1970; -1 means when they were committed.
	unused() (since int64, ok bool)
	// mayCommit returns an error unless the request comes from a member in its current
	// generation or epoch, or needs no member. stale, unless nil, tells which partitions the
	// member may not commit any more. In a transaction, the producer's epoch tells who is up
	// to date, so the member may be missing, and a rebalance may be under way.
	mayCommit(r *run, q *wire.OffsetCommitRequest, version int16, transaction bool) (stale stalePartitions, c code.Error)
	// mayFetch returns an error unless the request comes from a member in its current epoch,
	// or needs no member.
	mayFetch(memberID *string, epoch int32) code.Error
}

// stalePartitions returns an error if a partition may not be committed.
type stalePartitions func(topic wire.UUID, index int32) code.Error

// base is part of every group.
type base struct {
	id      string
	counted State // how Machine.stats counts the group
}

func (b *base) common() *base { return b }

// put adds a group, or replaces one that only keeps offsets.
func (m *Machine) put(g anyGroup) {
	id := g.common().id
	if old := m.groups[id]; old != nil {
		m.drop(old)
	}
	m.groups[id] = g
	if share, ok := g.(*shareGroup); ok {
		m.shares[id] = share
	}
	g.common().counted = g.status()
	m.stats.Groups[g.kind()][g.status()]++
}

// drop removes a group, but not its offsets.
func (m *Machine) drop(g anyGroup) {
	g.stop(m)
	m.stats.Groups[g.kind()][g.common().counted]--
	delete(m.groups, g.common().id)
	delete(m.shares, g.common().id)
	delete(m.changed, g)
}

// forget removes a group that has no record any more. If it has offsets, it goes on as
// one that only keeps those.
func (m *Machine) forget(g anyGroup) {
	m.drop(g)
	if id := g.common().id; m.offsets.groups[id] != nil {
		m.create(id)
	}
}

// recount notices that a group is in another state.
func (m *Machine) recount(g anyGroup) {
	b := g.common()
	m.stats.Groups[g.kind()][b.counted]--
	b.counted = g.status()
	m.stats.Groups[g.kind()][b.counted]++
}

// find returns a group if it is of type G, or else nil.
func find[G anyGroup](m *Machine, id string) G {
	g, _ := m.groups[id].(G)
	return g
}

// vacant reports whether a new group of any type may take the id: it is free, or belongs
// to a group that only keeps offsets, which then belong to the new one.
func (m *Machine) vacant(id string) bool {
	switch g := m.groups[id].(type) {
	case nil:
		return true
	case *classic:
		return g.stored == nil && len(g.members)+len(g.pending) == 0
	}
	return false
}

// hasRoom reports whether a member may create a group of another type under the id: nobody
// is a member of the group that has it now.
func (m *Machine) hasRoom(id string) bool {
	g := m.groups[id]
	return g == nil || g.size() == 0 && g.kind() != Unknown
}

// makeRoom deletes the group that has the id now, but not its offsets.
func (r *run) makeRoom(id string) {
	if !r.m.vacant(id) {
		r.m.groups[id].delete(r)
	}
}

// open returns the group of type G that a record is about. It is created if necessary.
// An error means that the id belongs to a group of another type.
func open[G anyGroup](m *Machine, id string, create func(id string) G) (G, error) {
	if g, ok := m.groups[id].(G); ok {
		m.changed[g] = struct{}{}
		return g, nil
	}
	if !m.vacant(id) {
		var none G
		return none, fmt.Errorf("group %q is already a %s group", id, m.groups[id].kind())
	}
	g := create(strings.Clone(id))
	m.put(g)
	m.changed[g] = struct{}{}
	return g, nil
}

// foreign is a group of a type that this version does not serve. Its records are in
// Machine.foreign. It is left alone: only its own protocol knows whether it has members.
type foreign struct{ base }

func (g *foreign) kind() Type                    { return Unknown }
func (g *foreign) status() State                 { return Empty }
func (g *foreign) listedType() string            { return "" }
func (g *foreign) size() int                     { return 0 }
func (g *foreign) loaded(*run) error             { return nil }
func (g *foreign) snapshot(func(machine.Record)) {}
func (g *foreign) expired(*run) bool             { return false }
func (g *foreign) delete(*run)                   {}
func (g *foreign) stop(*Machine)                 {}
func (g *foreign) subscribes(string) bool        { return true }
func (g *foreign) unused() (int64, bool)         { return 0, false }
func (g *foreign) mayCommit(*run, *wire.OffsetCommitRequest, int16, bool) (stalePartitions, code.Error) {
	return nil, code.UnknownMemberId
}
func (g *foreign) mayFetch(*string, int32) code.Error { return code.None }
