package tier

import (
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// disks watches the log directories that hold tiered replicas. It is safe for concurrent use.
type disks struct {
	mu   sync.Mutex
	byID map[wire.UUID]*disk
	list []*disk // in the order of log.dirs
}

// disk is one log directory. Its room is the free space, and the segments that are uploaded and could be deleted.
type disk struct {
	path    string
	crowded bool
	// The rate is measured from the older sample to the current one, so over one or two sample intervals.
	older, newer, current sample
}

type sample struct {
	at   time.Time
	room int64
}

const (
	// crowdedPercent is how full a disk may get before uploaded segments are deleted early.
	crowdedPercent = 85
	sampleInterval = 2 * time.Minute
)

func (d *disks) measure(now time.Time, dirs []*commitlog.Dir, partitions map[*replica.Partition]*partition) {
	uploaded := map[wire.UUID]int64{}
	for r := range partitions {
		size := int64(0)
		if tier, log := r.Tier(), r.Log(); tier != nil {
			size = log.Size() - log.SizeFrom(log.SegmentStart(tier.End))
		}
		uploaded[r.Directory()] += size
	}

	byID, list := map[wire.UUID]*disk{}, []*disk{}
	for _, dir := range dirs {
		id := wire.UUID(dir.Meta().DirectoryID)
		if _, holds := uploaded[id]; !holds {
			continue
		}
		total, free := dir.Usage()
		if total <= 0 {
			continue
		}

		next := d.find(id)
		next.path = dir.Path()
		next.crowded = total-free >= total/100*crowdedPercent
		next.add(sample{now, free + uploaded[id]})
		byID[id], list = &next, append(list, &next)
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.byID, d.list = byID, list
}

// find returns a copy of what is known about a directory.
func (d *disks) find(id wire.UUID) disk {
	d.mu.Lock()
	defer d.mu.Unlock()

	if known := d.byID[id]; known != nil {
		return *known
	}
	return disk{}
}

func (d *disks) crowded(id wire.UUID) bool { return d.find(id).crowded }

func (d *disks) status() []tiering.DiskStatus {
	d.mu.Lock()
	defer d.mu.Unlock()

	all := []tiering.DiskStatus{}
	for _, k := range d.list {
		all = append(all, tiering.DiskStatus{Path: k.path, RoomBytes: k.current.room, FullInMs: k.fullInMs()})
	}
	return all
}

func (k *disk) add(s sample) {
	k.current = s
	switch {
	case k.older.at.IsZero():
		k.older, k.newer = s, s
	case s.at.Sub(k.newer.at) >= sampleInterval:
		k.older, k.newer = k.newer, s
	}
}

func (k *disk) fullInMs() int64 {
	lost := k.older.room - k.current.room
	if lost <= 0 {
		return -1
	}

	const century = 100 * 365 * 24 * time.Hour
	ms := float64(k.current.at.Sub(k.older.at).Milliseconds()) * float64(k.current.room) / float64(lost)
	return int64(min(ms, float64(century.Milliseconds())))
}
