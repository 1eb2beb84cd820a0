package placement

import (
	"fmt"
	"slices"
	"time"
)

// Broker is a registered broker.
type Broker struct {
	ID   int32
	Rack string // brokers in the same rack fail together; empty if unknown

	Cordoned bool // it takes no new replicas, and keeps those that it has
	Draining bool // it takes no new replicas, and gives up those that it has
	NoStore  bool // it takes no replicas of tiered partitions, and leads none
	Fenced   bool // it is down
	// FencedAt is since when the caller has seen the broker fenced, so a new controller counts from its own start. If it is
	// zero, the broker's replicas are not rebuilt.
	FencedAt time.Time

	Dirs  []Dir // its log directories that are online; empty if unknown
	Stale bool  // it has not reported its directories and sizes recently
	Slow  bool  // one of its disks is set aside
}

// Open reports whether the broker takes new replicas.
func (b Broker) Open() bool { return !b.Cordoned && !b.Draining && !b.Fenced }

// Dir is a log directory.
type Dir struct {
	Path     string
	Capacity int64 // bytes of its disk; 0 if unknown, and then it always has room
	// Other is how many bytes of the disk are used by anything except the directory's replicas. The planner adds the replicas
	// itself, so that a report from before a move cannot hide that move.
	Other    int64
	Cordoned bool // it takes no new replicas
}

// SetDisk sets Capacity and Other from the size of the directory's disk, its free space, and the bytes that the directory's
// replicas hold. total is the size of one copy of all partitions. Negative sizes are unknown.
func (d *Dir) SetDisk(capacity, free, held, total int64) {
	// No plan matters to a disk on which all partitions together would hardly show. Without this exception, a small cluster
	// on a well-filled laptop could never move anything.
	unaffected := total < capacity/100 && total < free/2
	if capacity > 0 && free >= 0 && !unaffected {
		d.Capacity, d.Other = capacity, max(0, capacity-free-held)
	}
}

// NoDir stands for a directory that is unknown, or for none.
const NoDir = -1

// Partition is a partition with its replicas. Only Topic, ID and Replicas are required.
type Partition struct {
	Topic string
	ID    int32
	// Replicas are the replicas after the running move, if there is one. The first is the preferred leader. There is at least
	// one. A broker that the planner was not given counts as fenced.
	Replicas []int32
	Adding   []int32 // the replicas that the running move adds
	Removing []int32 // the further replicas that the running move removes

	// Dirs has an index into Broker.Dirs, or NoDir, for each of Replicas and then each of Removing. It may be nil.
	Dirs []int
	// FutureDirs is like Dirs, for replicas that are moving to another directory of their broker. It is nil if none is.
	FutureDirs []int

	Leader    int32   // the broker that new replicas copy from
	OutOfSync []int32 // replicas outside the ISR; all of them if there is no leader
	Failed    []int32 // the replicas in OutOfSync whose directory has failed
	MinISR    int     // min.insync.replicas
	Wanted    int     // how many replicas it gets once there are brokers for them; 0 if it keeps its number
	Tiered    bool    // its older records are in the store

	Bytes    int64 // of one replica
	BytesIn  int64 // that each replica receives in a second
	BytesOut int64 // that the leader sends in a second
	// LatestIn and LatestOut are the same rates in the latest report, without smoothing. Only Policy.Lasting needs them.
	LatestIn, LatestOut int64

	PlacedAt time.Time // when it last moved; zero if never
	ByClient bool      // the last move, or the running one, was not the balancer's
	Excluded bool      // it does not move to even out the load
}

// String returns topic/partition.
func (p Partition) String() string { return fmt.Sprintf("%s/%d", p.Topic, p.ID) }

// moving reports whether a replica is on its way to another broker or directory.
func (p *Partition) moving() bool { return len(p.Adding)+len(p.Removing)+len(p.FutureDirs) > 0 }

// copying reports whether the running move still has data to copy. One that has not may wait long for other replicas.
func (p *Partition) copying() bool {
	return len(p.FutureDirs) > 0 || slices.ContainsFunc(p.Adding, p.outOfSync)
}

func (p *Partition) outOfSync(id int32) bool { return slices.Contains(p.OutOfSync, id) }

// inSync returns the size of the ISR.
func (p *Partition) inSync() int { return len(p.Replicas) + len(p.Removing) - len(p.OutOfSync) }
