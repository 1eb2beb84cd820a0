// Package quorum keeps the metadata log: etcd's raft over a partition log whose entries are Kafka's
// metadata records, with snapshots. A Quorum is a loop around raft, and hosts the controller: while this
// node leads, its decider answers what Ask brings. What is committed goes to the broker's metadata feed.
// DESIGN.md describes the parts, and docs/reference/format/metadata-log.md the files.
package quorum

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/starvation"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Options configure a Quorum. Fields without a default must be set.
type Options struct {
	// NodeID and Directory identify this voter: the node, and the log directory that has the metadata log.
	NodeID    int32
	Directory wire.UUID
	// ClusterID is the cluster's id.
	ClusterID string
	// Voters are all voters of a new cluster, including this one; nil means this one only. Later the
	// snapshots say who votes.
	Voters []Voter

	// Path is the directory in FS that has the snapshots, quorum-state and the segments of Log.
	FS   disk.FS
	Path string
	// Log is the log of __cluster_metadata-0.
	Log Log
	// Partition names any partition that this node has, or returns "". It is called when the metadata log has
	// no records, to tell a lost log from a new cluster. nil means that there are no partitions.
	Partition func() string
	// Transport sends raft's messages to the other voters; nil when there are none.
	Transport Transport
	// Call sends a request to a node's controller endpoint and returns the response, as peer.Client does. With it, a
	// node that does not vote, or not any more, follows the voters. nil means that there are no other nodes.
	Call func(ctx context.Context, addr string, q wire.Message) (wire.Message, error)
	// Servers are addresses (host:port) where voters may be found before the log says where they are.
	Servers []string
	// Endpoints are where the other controllers reach this node. The list of voters has them; nil leaves it as it is.
	Endpoints []metadata.Endpoint
	// Clash is asked before this voter tells the others that it is no longer at the address (host:port) that they know. It
	// returns an error, with which Run ends, if another process there has the same directory. May be nil.
	Clash func(ctx context.Context, addr string) error
	// AutoJoin is controller.quorum.auto.join.enable on a node with the role of a controller: it asks for a vote
	// while it has none.
	AutoJoin bool
	observe  bool // see NewObserver

	// ElectionTimeout is controller.quorum.election.timeout.ms; 0 means 1 s. Leaders send ten heartbeats in
	// that time, and two while the log does not change.
	ElectionTimeout time.Duration
	// SnapshotBytes is metadata.log.max.record.bytes.between.snapshots; 0 means 20 MiB.
	SnapshotBytes int64
	// SnapshotInterval is metadata.log.max.snapshot.interval.ms: how old the newest snapshot may be when there
	// are newer records; 0 means 1 h, and a negative value means no limit.
	SnapshotInterval time.Duration
	// StopSnapshotBytes is the amount of records since the newest snapshot from which a clean stop writes
	// another one; 0 means 256 KiB.
	StopSnapshotBytes int64
	// WriteTimeout is how long one write to the log may take. After that, Run returns ErrHung if another voter
	// leads; otherwise nobody could do better, and the quorum waits and reports it. 0 means 5 s.
	WriteTimeout time.Duration

	// Clock is the machine's wall clock, by which the controller decides.
	Clock wall.Clock

	// Starvation is told how late the loop's timer is. It stretches the election timeout, WriteTimeout and the brokers' sessions.
	// May be nil.
	Starvation *starvation.Meter
	// Descriptors are shared by the files of FS. They tell why a write hangs. It may be nil.
	Descriptors *disk.Descriptors

	// Keys, Static, Defaults, FirstUsers and FirstACLs become part of controller.Env.
	Keys       *config.Set
	Static     map[string]string
	Defaults   controller.Defaults
	FirstUsers []metadata.Record
	FirstACLs  []wire.AccessControlEntryRecord
	// Seed is the seed of the controller's random source; 0 means a random one.
	Seed uint64

	// Feed is told about every committed change.
	Feed *feed.Feed

	// Logger and Registerer may be nil.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Voter is a member of the quorum.
type Voter struct {
	ID        int32
	Directory wire.UUID
	Endpoints []metadata.Endpoint
}

// raftID is the voter's id in raft. It is made from the directory's id, because a voter whose disk was wiped
// has forgotten its votes and must count as another one.
func (v Voter) raftID() uint64 {
	id := binary.BigEndian.Uint64(v.Directory[:8]) ^ binary.BigEndian.Uint64(v.Directory[8:])
	return max(id, 1)
}

// Transport sends raft's messages.
type Transport interface {
	// Send sends a message to a voter. It must neither wait nor change the message, and may lose it.
	Send(to Voter, message *raftpb.Message)
}

// Log is the partition log as the quorum uses it. OpenLog returns one.
type Log interface {
	// Bounds returns the offset of the first record, and the one behind the last record.
	Bounds() (start, end int64)
	// Append writes batches whose offsets continue the log. A failed write leaves the log as it was, and
	// after an error that wraps disk.ErrFull the log can be used as before.
	Append(batches []byte) error
	// Sync makes everything appended durable.
	Sync() error
	// Read appends whole batches to b, from offset on and below limit: about max bytes, but at least one batch.
	Read(b []byte, offset, limit int64, max int) ([]byte, error)
	// EpochAt returns the leader epoch of the batch that holds offset.
	EpochAt(offset int64) int32
	// Truncate removes the records from offset on.
	Truncate(offset int64) error
	// ResetTo removes all records. The next one gets the given offset.
	ResetTo(offset int64) error
	// AdvanceStart removes the records before offset, as far as that is cheap.
	AdvanceStart(offset int64) error
	// SetHighWatermark notes that everything below offset is committed.
	SetHighWatermark(offset int64)
	// Damage returns the places of the log that are known to be damaged. Read returns them as errors.
	Damage() []*commitlog.Damage
	// Discard deletes the log's directory, and begins an empty log. It also works if the log is offline because files are missing.
	Discard() error
}

// Configure sets the options that have a key among ConfigKeys. get returns the value of a key.
func (o *Options) Configure(get func(name string) string) {
	number := func(name string) int64 {
		n, err := strconv.ParseInt(get(name), 10, 64)
		if err != nil {
			return 0
		}
		return n
	}
	o.ElectionTimeout = time.Duration(number("controller.quorum.election.timeout.ms")) * time.Millisecond
	o.SnapshotBytes = number("metadata.log.max.record.bytes.between.snapshots")
	if ms := number("metadata.log.max.snapshot.interval.ms"); ms > 0 && ms < math.MaxInt64/int64(time.Millisecond) {
		o.SnapshotInterval = time.Duration(ms) * time.Millisecond
	} else {
		o.SnapshotInterval = -1
	}
}

func (o *Options) setDefaults() error {
	switch {
	case o.FS == nil || o.Path == "" || o.Log == nil || o.Feed == nil:
		return errors.New("quorum: Options needs FS, Path, Log and Feed")
	case o.Directory == wire.UUID{}:
		return errors.New("quorum: Options needs the id of the log directory")
	case o.Keys == nil:
		return errors.New("quorum: Options needs the config keys")
	}
	if o.Partition == nil {
		o.Partition = func() string { return "" }
	}
	if o.observe && (o.Call == nil || o.Transport == nil) {
		return errors.New("quorum: an observer needs Options.Call and Options.Transport")
	}
	if o.Voters == nil {
		o.Voters = []Voter{{ID: o.NodeID, Directory: o.Directory}}
	}
	o.Voters = slices.Clone(o.Voters)
	slices.SortStableFunc(o.Voters, func(a, b Voter) int { return int(a.ID) - int(b.ID) })
	seen := map[uint64]bool{}
	for _, v := range o.Voters {
		if seen[v.raftID()] {
			return fmt.Errorf("quorum: voter %d has the directory id %s, as another voter has: one directory is a copy of the other. Give this voter a new, empty directory and keep the old one until the cluster runs", v.ID, v.Directory)
		}
		seen[v.raftID()] = true
	}
	number := func(v *int64, def int64) {
		if *v == 0 {
			*v = def
		}
	}
	duration := func(v *time.Duration, def time.Duration) {
		if *v == 0 {
			*v = def
		}
	}
	duration(&o.ElectionTimeout, time.Second)
	duration(&o.SnapshotInterval, time.Hour)
	duration(&o.WriteTimeout, 5*time.Second)
	number(&o.SnapshotBytes, 20<<20)
	number(&o.StopSnapshotBytes, 256<<10)
	if o.Defaults == (controller.Defaults{}) {
		o.Defaults = controller.DefaultDefaults()
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// ConfigKeys returns the keys that the quorum obeys.
func ConfigKeys() []config.Key {
	key := func(name string, kind config.Kind, def string, check func(string) error, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Default: def, Check: check, Doc: doc}
	}
	return []config.Key{
		key("controller.quorum.election.timeout.ms", config.Int, "1000", config.Range(10, math.MaxInt32),
			"How long a controller waits to hear from the active controller before it stands for election, in milliseconds."),
		key("metadata.log.max.record.bytes.between.snapshots", config.Long, "20971520", config.Range(1, math.MaxInt64),
			"The size of new metadata records after which a snapshot is written, in bytes."),
		key("metadata.log.max.snapshot.interval.ms", config.Long, "3600000", config.Range(0, math.MaxInt64),
			"The maximum time between snapshots if there are new metadata records, in milliseconds; 0 means no limit."),
		key("metadata.log.segment.bytes", config.Int, "1073741824", config.Range(8<<20, math.MaxInt32),
			"The size at which a segment of the metadata log is closed, in bytes."),
		{Name: "metadata.log.segment.ms", Scope: config.Broker, Kind: config.Long, Default: "604800000", Check: config.Range(1, math.MaxInt64),
			Doc: "The age at which a segment of the metadata log is closed, in milliseconds.", NoEffect: "segments of the metadata log are closed by size only"},
		{Name: "metadata.log.dir", Scope: config.Broker, Kind: config.String, Null: true,
			Doc: "The directory of the metadata log. If not set, the first of log.dirs."},
	}
}
