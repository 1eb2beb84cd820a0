package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog"
)

// In a small run, the nodes' limits are so low that the ordinary clients run into them under faults. Before the faults
// begin, probes show that each limit is in force and can be reached.

// smallLimit is one limit of a small run.
type smallLimit struct {
	name string
	// keys set the limit, as key=value. dir sets one that has no key, and is called for each log directory at each start.
	keys []string
	dir  func(m *Machine, o *commitlog.DirOptions)
	// applies is nil if every small run has the limit.
	applies func(r *run) bool
	// reach pushes the leader of the probe's topic to the limit. It returns nil once it has seen the limit take effect, and
	// is called again until then.
	reach func(p *probe, ctx context.Context) error
}

const (
	smallFetchBytes       = 1024
	smallRequestBytes     = 256 << 10
	smallBudgetBytes      = 128 << 10
	smallTailBytes        = 64 << 10
	smallCheckpointBytes  = 2048
	smallHeapProducers    = 2
	smallWALFileBytes     = 64 << 10
	smallConnections      = 300
	smallHostConnections  = 16
	smallGroupSize        = 3
	smallRecordLocks      = 5
	smallSnapshotInterval = 3 * time.Second
	// smallProducerExpiration is longer than any client retries. A batch that is retried later is rightly stored twice.
	smallProducerExpiration = patience + outageLimit
)

// smallLimits are reached in this order.
var smallLimits = []smallLimit{
	{
		name:  "fetch sessions",
		keys:  []string{"max.incremental.fetch.session.cache.slots=1"},
		reach: (*probe).exhaustSessions,
	},
	{
		name: "response size",
		keys: []string{
			fmt.Sprint("fetch.max.bytes=", smallFetchBytes),
			fmt.Sprint("replica.fetch.response.max.bytes=", smallFetchBytes),
			"replica.fetch.max.bytes=256",
		},
		reach: (*probe).fetchTooMuch,
	},
	{
		name:  "request size",
		keys:  []string{fmt.Sprint("socket.request.max.bytes=", smallRequestBytes)},
		reach: (*probe).sendTooMuch,
	},
	{
		name:  "memory budget",
		keys:  []string{fmt.Sprint("queued.max.request.bytes=", smallBudgetBytes)},
		reach: (*probe).exhaustBudget,
	},
	{
		name:  "connections of one address",
		keys:  []string{fmt.Sprint("max.connections.per.ip=", smallHostConnections)},
		reach: (*probe).exhaustHostConnections,
	},
	{
		name:  "connections",
		keys:  []string{fmt.Sprint("max.connections=", smallConnections)},
		reach: (*probe).exhaustConnections,
	},
	{
		name: "group size",
		keys: []string{
			fmt.Sprint("group.max.size=", smallGroupSize),
			fmt.Sprint("group.consumer.max.size=", smallGroupSize),
			fmt.Sprint("group.share.max.size=", smallGroupSize),
		},
		reach: (*probe).overfillGroups,
	},
	{
		name: "record locks",
		keys: []string{
			fmt.Sprint("group.share.partition.max.record.locks=", smallRecordLocks),
			"group.share.min.partition.max.record.locks=1",
		},
		reach: (*probe).exhaustLocks,
	},
	{
		name:  "open segments",
		dir:   func(_ *Machine, o *commitlog.DirOptions) { o.MaxOpenSealed = 1 },
		reach: (*probe).reopenSegments,
	},
	{
		name: "tail cache",
		dir: func(m *Machine, o *commitlog.DirOptions) {
			if m.tail == nil {
				m.tail = commitlog.NewTailCache(smallTailBytes)
			}
			o.TailCache = m.tail
		},
		reach: (*probe).fillTailCache,
	},
	{
		name:  "checkpoints",
		dir:   func(_ *Machine, o *commitlog.DirOptions) { o.CheckpointBytes = smallCheckpointBytes },
		reach: (*probe).passCheckpoints,
	},
	{
		// Without a budget for indexes, stored lists of aborted transactions are evicted too, and read again.
		name: "producers in the heap",
		dir: func(_ *Machine, o *commitlog.DirOptions) {
			o.HeapProducers, o.Indexes = smallHeapProducers, commitlog.NewIndexCache(0)
		},
		reach: (*probe).evictProducers,
	},
	{
		name:  "write-ahead log",
		dir:   func(_ *Machine, o *commitlog.DirOptions) { o.WALFileBytes = smallWALFileBytes },
		reach: writeUntil("klamm_log_wal_bytes_total", 4*smallWALFileBytes), // it has three files
	},
	{
		name: "snapshots",
		keys: []string{
			"metadata.log.max.record.bytes.between.snapshots=1000",
			fmt.Sprint("metadata.log.max.snapshot.interval.ms=", smallSnapshotInterval.Milliseconds()),
		},
		reach: (*probe).passSnapshot,
	},
	{
		name:    "tier cache",
		keys:    []string{"rsm.config.fetch.chunk.cache.size=1"},
		applies: func(r *run) bool { return r.tiers != nil },
		reach:   (*probe).fillTierCache,
	},
	{
		name:    "producer expiration",
		keys:    []string{fmt.Sprint("producer.id.expiration.ms=", smallProducerExpiration.Milliseconds())},
		applies: func(r *run) bool { return r.c.now == nil }, // a clock that jumps would expire producers that still retry
		reach:   (*probe).outliveProducer,
	},
}

// shrinkLimits makes the run a small one. Call it after the other choices.
func (r *run) shrinkLimits() {
	for _, limit := range smallLimits {
		if limit.applies == nil || limit.applies(r) {
			r.small = append(r.small, limit)
			r.c.keys = append(r.c.keys, limit.keys...)
		}
	}
	r.c.tuneDir = func(m *Machine, o *commitlog.DirOptions) {
		for _, limit := range r.small {
			if limit.dir != nil {
				limit.dir(m, o)
			}
		}
	}

	r.c.Net.Addressed = true
	r.load.padding = 400
	r.faults = append(r.faults, slices.Repeat([]fault{flood, hoard}, 1+len(r.faults)/16)...)
}

// reachLimits returns an error that names the first limit that cannot be reached.
func (r *run) reachLimits() error {
	p, err := r.newProbe()
	if err != nil {
		return err
	}
	defer p.close()

	for _, limit := range r.small {
		began := time.Now()
		for err := p.try(limit); err != nil; err = p.try(limit) {
			if time.Since(began) > smallProducerExpiration+patience {
				return fmt.Errorf("%s: %w", limit.name, err)
			}
			time.Sleep(time.Second)
		}
		r.say("the limit on %s is reached after %s", limit.name, time.Since(began))
	}
	return nil
}

// flood opens as many client connections to a machine as it accepts in all. Other nodes must still get theirs.
func flood(r *run) (string, func()) {
	m := r.pick()
	var crowd connections
	crowd.flood(r.c, m)
	return fmt.Sprintf("%d more connections to %s", len(crowd), m.Name), crowd.close
}

// hoard uses up a machine's memory budget with requests that never end.
func hoard(r *run) (string, func()) {
	m := r.pick()
	var crowd connections
	crowd.hoard(r.c, m)
	return "unfinished requests take the memory of " + m.Name, crowd.close
}
