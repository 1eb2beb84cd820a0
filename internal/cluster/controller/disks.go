package controller

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Unwritable says in a heartbeat which log directories the broker cannot write to at present, because they are full or
// do not answer. It still reads from them, and has to name them in every heartbeat until they can be written to again.
// Directories that have failed for good belong into OfflineLogDirs.
func Unwritable(q *wire.BrokerHeartbeatRequest, dirs []wire.UUID) {
	q.Tags = wire.OneTag(tagged.UnwritableDirs, joinIDs(dirs))
}

// Slow says in a heartbeat which log directories take long to answer, including those that do not answer at all. Call it
// after Unwritable.
func Slow(q *wire.BrokerHeartbeatRequest, dirs []wire.UUID) {
	if q.Tags == nil {
		q.Tags = new(wire.Tags)
	}
	q.Tags.Fields = append(q.Tags.Fields, wire.Tag{ID: tagged.SlowDirs, Data: joinIDs(dirs)})
}

func joinIDs(dirs []wire.UUID) []byte {
	data := []byte{}
	for _, d := range dirs {
		data = append(data, d[:]...)
	}
	return data
}

func taggedIDs(q *wire.BrokerHeartbeatRequest, tag uint32) (dirs []wire.UUID) {
	data, _ := q.Tags.Field(tag)
	for ; len(data) >= 16; data = data[16:] {
		dirs = append(dirs, wire.UUID(data[:16]))
	}
	return dirs
}

// stallTimeout is how long a directory may be unwritable before it counts as worse than one that is only slow.
const stallTimeout = 5 * time.Second

// disks is what a broker's latest heartbeat said about its log directories.
type disks struct {
	unwritable, slow []wire.UUID
	since            time.Time // some directory has been unwritable since then
}

// diskHealth orders log directories from the best to the worst.
type diskHealth int8

const (
	diskHealthy diskHealth = iota
	diskSlow
	// diskAside answers, but has been far slower than its peers for some time.
	diskAside
	// diskStalled has only just stopped answering. Under the same load, a slow one may do so at any moment.
	diskStalled
	diskUnwritable
)

// DisksHealthy notes a heartbeat that names no slow or unwritable log directory. Each such heartbeat has to count, even an
// idle one: an older heartbeat may have arrived after the one that reported the recovery.
func (s *Sessions) DisksHealthy(id int32) { delete(s.disks, id) }

// noteDisks notes what a heartbeat says about log directories.
func (s *Sessions) noteDisks(q *wire.BrokerHeartbeatRequest, now time.Time) {
	d := disks{unwritable: taggedIDs(q, tagged.UnwritableDirs), slow: taggedIDs(q, tagged.SlowDirs), since: now}
	if len(d.unwritable)+len(d.slow) == 0 {
		s.DisksHealthy(q.BrokerId)
		return
	}
	if old := s.disks[q.BrokerId]; len(old.unwritable) > 0 {
		d.since = old.since
	}
	if s.disks == nil {
		s.disks = map[int32]disks{}
	}
	s.disks[q.BrokerId] = d
}

// diskHealth returns the state of the directory in which a broker has its replica of a partition.
func (e *Env) diskHealth(b *metadata.Broker, p *metadata.Placement) diskHealth {
	d := e.Sessions.disks[b.ID]
	unwritable, slow := holds(d.unwritable, b, p), holds(d.slow, b, p)
	switch {
	case unwritable && slow && e.Now.Sub(d.since) < stallTimeout:
		return diskStalled
	case unwritable:
		return diskUnwritable
	case p.SetAside(e.Sessions.aside, b.ID):
		return diskAside
	case slow:
		return diskSlow
	}
	return diskHealthy
}

// holds reports whether one of the directories has the broker's replica of a partition. If the broker has not said where
// the replica is, they must be all of its directories.
func holds(dirs []wire.UUID, b *metadata.Broker, p *metadata.Placement) bool {
	if len(dirs) == 0 {
		return false
	}
	if i := slices.Index(p.Replicas, b.ID); i >= 0 && i < len(p.Directories) && metadata.IsRealDirectory(p.Directories[i]) {
		return slices.Contains(dirs, p.Directories[i])
	}
	return !slices.ContainsFunc(b.Directories, func(d wire.UUID) bool { return !slices.Contains(dirs, d) })
}

// outdone reports whether a broker cannot write to its replica, and another member of the ISR is doing clearly better.
// If all disks are equally busy, a move would only add to their load.
func (e *Env) outdone(img *metadata.Image, b *metadata.Broker, p *metadata.Placement) bool {
	own := e.diskHealth(b, p)
	return own >= diskStalled && slices.ContainsFunc(p.ISR, func(id int32) bool {
		if !alive(img, p, id) {
			return false
		}
		other := e.diskHealth(img.Broker(id), p)
		return other == diskHealthy || other < diskStalled && own == diskUnwritable
	})
}

// outdone is like Env.outdone, and compares only with the replicas that could take over.
func (c *change) outdone(id int32) bool {
	p := c.Placement
	if c.tiered {
		p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), c.lacksStore)
	}
	return c.env.outdone(c.img, c.img.Broker(id), &p)
}

// keptOut reports whether a replica's disk keeps it from joining the ISR.
func (c *change) keptOut(id int32) bool {
	return c.full(id) && !c.needsReserve(id) || c.Spares(c.env.Sessions.aside, id, c.minISR)
}

// needsReserve reports whether a replica on a full disk belongs in the ISR all the same. A full disk keeps a reserve for the
// coordinators' topics. Without enough replicas of them, no group could read the records that have filled it.
func (c *change) needsReserve(id int32) bool {
	b, d := c.img.Broker(id), c.env.Sessions.disks[id]
	if holds(d.slow, b, &c.Placement) || len(remove(c.old.ISR, id)) >= c.effectiveMinISR() {
		return false
	}

	t := c.img.TopicByID(c.topic)
	return t != nil && isGrowing(t.Name)
}
