package quorum

import (
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/outlier"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// compareDisks hands the report in a heartbeat to the detector of slow disks. It runs beside the raft loop, whose own disk may
// be the slow one. ok is false if the heartbeat does not count, as when this node is not the active controller yet.
func (p *pulse) compareDisks(q *wire.BrokerHeartbeatRequest, o *Options, now time.Time) (changes []outlier.Change, ok bool) {
	report := outlier.Read[slowdisk.Report](q.Tags)

	p.mu.Lock()
	defer p.mu.Unlock()
	if p.image == nil {
		return nil, false
	}
	if b := p.image.Broker(q.BrokerId); b == nil || b.Epoch != q.BrokerEpoch {
		return nil, false
	}

	off := controller.WhyDisksStay(p.image, o.Keys, o.Static)
	if off != "" {
		report.Samples = nil
	}
	changes = p.outliers.Report(now, q.BrokerId, q.BrokerEpoch, report)
	if off != "" {
		changes = append(changes, p.outliers.ReleaseAll(now, off)...)
	}
	return changes, true
}

// slowDisks returns the detector's list. ok is false unless this node is the active controller.
func (p *pulse) slowDisks() (list slowdisk.List, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.outliers.List(), p.image != nil
}

// compareDisks notes the report in a heartbeat, and returns the tagged fields of the response.
func (q *Quorum) compareDisks(beat *wire.BrokerHeartbeatRequest) *wire.Tags {
	d := &q.voter.decider
	changes, counted := d.pulse.compareDisks(beat, q.opt, time.Now())
	for _, c := range changes {
		if !c.Aside {
			d.log.Info("a disk that was set aside may return", "event", "slow_disk_returns",
				"broker", c.Broker, "dir", c.Path, "reason", c.Reason)
			continue
		}
		d.log.Warn("setting a slow disk aside, so its partitions have one copy fewer in sync; check or replace the disk",
			"event", "slow_disk_set_aside", "broker", c.Broker, "dir", c.Path, "times", c.Times,
			"latency_ms", c.Latency.Milliseconds(), "peer_latency_ms", c.PeerLatency.Milliseconds())
	}

	// A heartbeat can wait for this node to take over. The broker must keep its list then, for the next heartbeat.
	list, active := d.pulse.slowDisks()
	if !counted || !active {
		list = outlier.Read[slowdisk.Report](beat.Tags).Known
	}
	if len(list) == 0 {
		return nil
	}
	return outlier.Attach(nil, list)
}

// disksAside returns the disks that this node has set aside as the active controller.
func (q *Quorum) disksAside() slowdisk.List {
	list, _ := q.voter.decider.pulse.slowDisks()
	return list.Aside()
}
