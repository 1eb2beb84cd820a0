// Package sharestate is one shard of the state of share groups, as a machine: for each partition that a group shares, where
// its records in flight begin and which of them were delivered how often (KIP-932). The leader of a partition reads the
// state when it begins to serve the group, and writes what has changed. Package coordinator runs the machine on a partition
// of __share_group_state.
//
// Two epochs keep out writers of the past. The leader epoch grows when another broker takes over the partition, and the
// state epoch when the group begins again at another offset.
package sharestate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Decision is one call on a shard. The reply is a Result, unless its constructor names another.
type Decision = machine.Decision[*Machine]

// Key identifies a partition that a group shares.
type Key struct {
	Group     string
	Topic     wire.UUID
	Partition int32
}

// String returns the key by which Kafka's clients and brokers find the coordinator.
func (k Key) String() string { return fmt.Sprintf("%s:%s:%d", k.Group, k.Topic, k.Partition) }

// ParseKey reads what String writes. The group may contain colons.
func ParseKey(s string) (k Key, err error) {
	rest, partition, _ := cutLast(s)
	group, topic, ok := cutLast(rest)
	n, notNumber := strconv.ParseInt(partition, 10, 32)
	id, notID := wire.ParseUUID(topic)
	if !ok || strings.TrimSpace(group) == "" || notNumber != nil || notID != nil {
		return k, fmt.Errorf("%q does not name a partition of a share group: give group:topic id:partition", s)
	}
	return Key{group, id, int32(n)}, nil
}

// cutLast splits s at its last colon.
func cutLast(s string) (before, after string, ok bool) {
	i := strings.LastIndexByte(s, ':')
	return s[:max(i, 0)], s[i+1:], i >= 0
}

func compareKeys(a, b Key) int {
	return cmp.Or(strings.Compare(a.Group, b.Group), slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// NoOffset says that a group has no offset in a partition yet, so that its configuration decides where it begins.
const NoOffset = -1

// Options configure a shard.
type Options struct {
	// Updates is how many changes of a partition are written before its whole state is:
	// share.coordinator.snapshot.update.records.per.snapshot.
	Updates int
}

// Stats are counts for the engine's metrics.
type Stats struct {
	// Partitions are those whose state the shard keeps now.
	Partitions int
	// Writes counts the changes that leaders have written.
	Writes uint64
}

// Machine is one shard. It is not safe for concurrent use.
type Machine struct {
	o          Options
	partitions map[Key]*partition
	writes     uint64
}

var _ machine.Machine = (*Machine)(nil)

// New returns a machine that knows no partitions.
func New(o Options) *Machine { return &Machine{o: o, partitions: make(map[Key]*partition)} }

// partition is the state of a shared partition.
type partition struct {
	snapshot int32 // counts the snapshots
	epoch    int32 // of the state
	leader   int32 // the epoch of the leader that has read the state last; 0 if none has since it began
	fence    int32 // the highest leader epoch ever
	start    int64 // the first offset that is not done with, or NoOffset
	complete int32 // how many records from start on are done with, or -1 if unknown
	created  int64 // ms since 1970
	written  int64 // ms since 1970
	batches  []Batch
	updates  int // since the last snapshot
}

// Loaded implements machine.Machine.
func (m *Machine) Loaded(machine.Env) (machine.Output, error) { return machine.Output{}, nil }

// Expire implements machine.Machine. The state has no deadlines.
func (m *Machine) Expire(machine.Env) machine.Output { return machine.Output{} }

// NextExpiry implements machine.Machine.
func (m *Machine) NextExpiry() time.Time { return time.Time{} }

// Idle implements machine.Machine.
func (m *Machine) Idle() bool { return len(m.partitions) == 0 }

// Stats returns the present counts.
func (m *Machine) Stats() Stats { return Stats{Partitions: len(m.partitions), Writes: m.writes} }
