package metadata

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// SlowDisk returns the disk in the list that has a broker's replica.
func (p *Placement) SlowDisk(list slowdisk.List, broker int32) (disk slowdisk.Disk, ok bool) {
	for _, d := range list {
		if d.Broker != broker {
			continue
		}
		if at := slices.Index(p.Replicas, broker); at >= 0 && at < len(p.Directories) && p.Directories[at] == d.Dir {
			return d, true
		}
	}
	return disk, false
}

// SetAside reports whether a broker's replica is on a disk that is set aside.
func (p *Placement) SetAside(list slowdisk.List, broker int32) bool {
	disk, _ := p.SlowDisk(list, broker)
	return disk.Aside
}

// Spares reports whether a broker's replica belongs outside the ISR, because its disk is set aside and the partition can do
// without it. The controller and the leader both apply this rule, so the replica is welcome again as soon as the leader
// learns that another one has failed.
func (p *Placement) Spares(list slowdisk.List, broker int32, minISR int) bool {
	// A move ends only when the replicas that it adds are in sync.
	if !p.SetAside(list, broker) || slices.Contains(p.Adding, broker) {
		return false
	}

	// Enough others have to be in sync both if a move is canceled and if it ends.
	before, after := 0, 0
	for _, id := range p.Replicas {
		if id == broker {
			continue
		}
		if !slices.Contains(p.Removing, id) {
			after++
		}
		if slices.Contains(p.Adding, id) {
			continue
		}
		if !slices.Contains(p.ISR, id) || p.SetAside(list, id) {
			return false
		}
		before++
	}
	return min(before, after) >= max(2, minISR)
}
