package tier

import (
	"slices"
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
	room    int64
	// samples are one sampleInterval apart and span rateWindow, the oldest first. The list is replaced, never changed.
	samples []sample
}

type sample struct {
	at   time.Time
	room int64
}

const (
	// crowdedPercent is how full a disk may get before uploaded segments are deleted early.
	crowdedPercent = 85
	// The rate changes only with a new sample, and then by little, so that two estimates in a row agree.
	sampleInterval = 20 * time.Second
	rateWindow     = 4 * time.Minute
)

func (d *disks) measure(now time.Time, dirs []*commitlog.Dir, partitions map[*replica.Partition]*partition) {
	uploaded := map[wire.UUID]int64{}
	for r, p := range partitions {
		size := int64(0)
		if tier, log := r.Tier(), r.Log(); tier != nil {
			size = log.Size() - log.SizeFrom(log.SegmentStart(min(tier.End, p.confirmed.end.Load())))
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
		all = append(all, tiering.DiskStatus{
			Path:      k.path,
			RoomBytes: k.room,
			FullInMs:  k.fullInMs(),
			Measuring: len(k.samples) < 2,
		})
	}
	return all
}

func (k *disk) add(s sample) {
	k.room = s.room
	if n := len(k.samples); n > 0 && s.at.Sub(k.samples[n-1].at) < sampleInterval {
		return
	}

	k.samples = append(slices.Clone(k.samples), s)
	for len(k.samples) > 2 && s.at.Sub(k.samples[0].at) > rateWindow {
		k.samples = k.samples[1:]
	}
}

func (k *disk) fullInMs() int64 {
	first, last := k.samples[0], k.samples[len(k.samples)-1]
	lost := first.room - last.room
	if lost <= 0 {
		return -1
	}

	const century = 100 * 365 * 24 * time.Hour
	ms := float64(last.at.Sub(first.at).Milliseconds()) * float64(k.room) / float64(lost)
	return int64(min(ms, float64(century.Milliseconds())))
}
