// Package outlier finds the disks that are far slower than their peers at the same load, and decides how long they are set
// aside. Every in-sync replica's fsync delays a write, so one such disk slows the whole cluster.
//
// The active controller hosts the [Detector]. It has no clock, lock or I/O.
package outlier

import (
	"maps"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

const (
	// A disk is an outlier if its commits take minLatency or more, and minRatio times as long as those of most peers. It
	// stays one down to half of each.
	minLatency = 50 * time.Millisecond
	minRatio   = 8

	// Any working disk carries this many bytes and commits in a second, so less load does not explain a slow one.
	lightBytes, lightCommits = 1 << 20, 200
	// sameLoad is the factor up to which two loads count as equal.
	sameLoad = 1.1

	// A disk returns when it has not been an outlier for firstWait. A disk without load looks fast, so the wait doubles each
	// time, up to maxWait. The count begins anew when the disk has been back for memory.
	firstWait, maxWait = 20 * time.Second, 10 * time.Minute
	memory             = 30 * time.Minute

	// adoptionTime is how long a new controller believes the lists of brokers. One that reports later was cut off, and its
	// list may be outdated.
	adoptionTime = 10 * time.Second
)

// Detector is the state of one controller's term. The zero value knows no disk.
type Detector struct {
	began     time.Time // of the first report
	histories map[diskID]*history
	verdicts  []*verdict
	// overloadedUntil is how long the cluster's load counts as too much for all its disks.
	overloadedUntil time.Time
}

type diskID struct {
	broker int32
	dir    [16]byte
}

// verdict is a disk that is set aside, or was.
type verdict struct {
	slowdisk.Disk
	since time.Time // when it last was an outlier, or when it returned
}

// Change says that a disk was set aside, or may return.
type Change struct {
	slowdisk.Disk
	Reason string // why it may return
}

// List returns the disks that are set aside, or were recently.
func (d *Detector) List() (list slowdisk.List) {
	for _, v := range d.verdicts {
		list = append(list, v.Disk)
	}
	return list
}

// Report takes the report in a broker's heartbeat, which may be empty.
func (d *Detector) Report(now time.Time, broker int32, epoch int64, r slowdisk.Report) (changes []Change) {
	if d.histories == nil {
		d.began, d.histories = now, map[diskID]*history{}
	}
	if now.Sub(d.began) < adoptionTime {
		d.adopt(now, r.Known)
	}

	for _, s := range r.Samples {
		if s.Span <= 0 || s.Commits <= 0 {
			continue
		}

		id := diskID{broker, s.Dir}
		if h := d.histories[id]; h == nil || h.epoch != epoch {
			maps.DeleteFunc(d.histories, func(_ diskID, h *history) bool { return now.Sub(h.latest().at) > proofLifetime })
			d.histories[id] = &history{epoch: epoch}
		}
		d.histories[id].add(s, now)
		changes = append(changes, d.judge(now, id)...)
	}

	for _, v := range d.verdicts {
		switch {
		case !v.Aside:
		case v.Broker == broker && v.Epoch != epoch: // it is not ready until it has been in sync
			changes = append(changes, v.release(now, "its node has restarted"))
		case now.Sub(v.since) >= backoff.Nth(v.Times, firstWait, maxWait):
			changes = append(changes, v.release(now, "it no longer looks slower than its peers"))
		}
	}

	d.verdicts = slices.DeleteFunc(d.verdicts, func(v *verdict) bool { return !v.Aside && now.Sub(v.since) > memory })
	return changes
}

// ReleaseAll lets all disks return.
func (d *Detector) ReleaseAll(now time.Time, reason string) (changes []Change) {
	for _, v := range d.verdicts {
		if v.Aside {
			changes = append(changes, v.release(now, reason))
		}
	}
	return changes
}

func (d *Detector) adopt(now time.Time, known slowdisk.List) {
	for _, disk := range known {
		if d.verdict(diskID{disk.Broker, disk.Dir}) == nil {
			// Its wait begins once there can be enough samples to tell that it is still slow.
			d.verdicts = append(d.verdicts, &verdict{Disk: disk, since: now.Add(window)})
		}
	}
}

func (d *Detector) verdict(id diskID) *verdict {
	for _, v := range d.verdicts {
		if v.Broker == id.broker && v.Dir == id.dir {
			return v
		}
	}
	return nil
}

// judge compares a disk with its peers after a new sample.
func (d *Detector) judge(now time.Time, id diskID) []Change {
	h, v := d.histories[id], d.verdict(id)
	own, ok := h.summarize(now)
	if !ok || own.low < minLatency/2 {
		return nil
	}

	peers := d.peers(now, id.broker)
	if v != nil && v.Aside {
		return d.review(now, v, own, peers)
	}
	if own.low < minLatency || own.bytes > lightBytes && now.Before(d.overloadedUntil) {
		return nil
	}

	// A saturated peer is at its own limit, even if the queue has formed elsewhere.
	faster := filter(peers, func(p peer) bool { return own.low >= minRatio*p.high && !p.saturated })
	onTwoNodes := slices.ContainsFunc(faster, func(p peer) bool { return p.broker != faster[0].broker })
	if !onTwoNodes || 2*len(faster) <= len(peers) {
		return nil
	}

	best := summary{bytes: max(lightBytes, h.proven), commits: lightCommits}
	for _, p := range faster {
		best.bytes = max(best.bytes, p.bytes)
		best.commits = max(best.commits, p.commits)
		best.high = max(best.high, p.high)
	}
	if own.bytes > sameLoad*best.bytes || own.commits > sameLoad*best.commits {
		return nil // no disk is known to be quick at this load
	}

	if v == nil {
		v = new(verdict)
		d.verdicts = append(d.verdicts, v)
	}
	v.since = now
	v.Disk = slowdisk.Disk{
		Broker: id.broker, Epoch: h.epoch, Dir: id.dir, Path: h.latest().Path,
		Aside: true, Times: v.Times + 1, Latency: own.median, PeerLatency: best.high,
	}
	return []Change{{Disk: v.Disk}}
}

// review looks at a disk that is set aside and still slow.
func (d *Detector) review(now time.Time, v *verdict, own summary, peers []peer) []Change {
	// If producers saturate equal disks, the queue can form at one of them, and move to the next when that one is set aside.
	// Then nothing is gained, and the next one must not be set aside in turn.
	slow := filter(peers, func(p peer) bool { return p.low >= minLatency && minRatio/2*p.low > min(own.low, v.Latency) })
	if len(slow) > 0 && 2*len(slow) >= len(peers) {
		d.overloadedUntil = now.Add(memory)
		return []Change{v.release(now, "its peers are slow too")}
	}

	faster := filter(peers, func(p peer) bool { return own.low >= minRatio/2*p.high })
	if 2*len(faster) > len(peers) {
		v.since = now
	}
	return nil
}

func (v *verdict) release(now time.Time, reason string) Change {
	v.Aside, v.since = false, now
	return Change{Disk: v.Disk, Reason: reason}
}

// peer is a disk of another broker.
type peer struct {
	summary
	broker int32
}

// peers returns the disks of the other brokers that are in use, in no order.
func (d *Detector) peers(now time.Time, broker int32) (all []peer) {
	for id, h := range d.histories {
		if sum, ok := h.summarize(now); ok && id.broker != broker {
			all = append(all, peer{sum, id.broker})
		}
	}
	return all
}

func filter(peers []peer, keep func(peer) bool) []peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p peer) bool { return !keep(p) })
}
