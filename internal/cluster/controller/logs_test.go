package controller

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// replicaLogs are the logs of a test cluster's brokers, from which they report as replica.Set does.
type replicaLogs map[replicaID]*replicaLog

type replicaID struct {
	partitionID
	broker int32
}

type replicaLog struct {
	dir       wire.UUID
	epochs    []int32 // the leader epoch of each record; logs share the array, so only its longest slice has room to grow
	watermark int
	durable   bool // a power failure takes no records

	// A crash sets these, and they last until the replica is in the ISR again.
	unverified bool
	shortened  bool // a power failure has taken records
}

// crash kills a broker's process. Its logs keep their records, but it cannot know that.
func (logs replicaLogs) crash(broker int32) {
	for id, l := range logs {
		if id.broker == broker {
			l.unverified = true
		}
	}
}

// losePower is a crash in which each log that can lose committed records does.
func (logs replicaLogs) losePower(broker int32) {
	logs.crash(broker)
	for id, l := range logs {
		if id.broker == broker && !l.durable {
			l.watermark = max(0, l.watermark-1)
			l.epochs = slices.Clip(l.epochs[:l.watermark])
			l.shortened = true
		}
	}
}

// replicate lets the brokers act on the image. Each leader writes a record, which its ISR copies, and commits it if the ISR
// is large enough. Then it writes one that nobody else has yet.
func (c *cluster) replicate() {
	for t := range c.img.Topics() {
		for n, p := range t.Partitions {
			c.openLogs(t, int32(n))
			if p.Leader == metadata.NoLeader {
				continue
			}

			partition := partitionID{t.ID, int32(n)}
			leader := c.logs[replicaID{partition, p.Leader}]
			epochs, watermark := append(leader.epochs, p.LeaderEpoch), leader.watermark
			if len(p.ISR) >= min(c.env.minISR(c.img, t.Name), len(p.Replicas)-len(p.Adding)) {
				watermark = len(epochs)
			}

			for _, id := range p.ISR {
				l := c.logs[replicaID{partition, id}]
				l.epochs, l.watermark = slices.Clip(epochs), watermark
				l.unverified, l.shortened = false, false
			}
			leader.epochs = append(epochs, p.LeaderEpoch)
		}
	}
}

// openLogs gives each replica of a partition a log, and deletes the logs of brokers that are no replicas any more. A
// restored topic takes over the logs of the deleted one.
func (c *cluster) openLogs(t *metadata.Topic, n int32) {
	p := t.Partitions[n]
	for _, b := range c.img.Brokers() {
		id, origin := replicaID{partitionID{t.ID, n}, b.ID}, replicaID{partitionID{t.Origin.ID, n}, b.ID}
		if kept := c.logs[origin]; kept != nil {
			c.logs[id] = kept
			delete(c.logs, origin)
		}

		i := slices.Index(p.Replicas, b.ID)
		if i < 0 {
			delete(c.logs, id)
			continue
		}

		l := c.logs[id]
		if l == nil || metadata.IsRealDirectory(l.dir) && l.dir != p.Directories[i] {
			l = new(replicaLog)
			c.logs[id] = l
		}
		l.dir = p.Directories[i]
		l.durable = len(p.Replicas) == 1 || c.env.durable(c.img, t.Name, b, false)
	}
}

// dueReports returns what a broker has to report: its logs of partitions without a leader, and that it is ready for each
// handover.
func (c *cluster) dueReports(broker int32) (reports []wire.ReplicaReport) {
	for t := range c.img.Topics() {
		for n, p := range t.Partitions {
			l := c.logs[replicaID{partitionID{t.ID, int32(n)}, broker}]
			if l == nil || len(p.Replicas) == 1 || missing(c.img.Broker(broker), p.Placement) {
				continue
			}

			r := wire.ReplicaReport{
				Topic:          t.ID,
				Partition:      int32(n),
				LeaderEpoch:    p.LeaderEpoch,
				PartitionEpoch: p.PartitionEpoch,
				LastEpoch:      -1,
				End:            int64(len(l.epochs)),
				HighWatermark:  int64(l.watermark),
			}
			if r.End > 0 {
				r.LastEpoch = l.epochs[r.End-1]
			}

			switch {
			case p.Handover && p.Leader == broker:
				r.Status = wire.ReplicaDrained
			case p.Leader != metadata.NoLeader:
				continue
			case l.unverified:
				r.Status = wire.ReplicaUnverified
			}
			reports = append(reports, r)
		}
	}
	return reports
}

func (c *cluster) sendReports(broker int32) {
	c.t.Helper()
	c.ask(wire.NewReplicaReports(broker, c.img.Broker(broker).Epoch, c.dueReports(broker)))
}
