package balancer

import (
	"cmp"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// presence is whether a broker is up, and since when this controller has seen it so.
type presence struct {
	up    bool
	since time.Time
}

// view is the cluster in the planner's terms.
type view struct {
	brokers []placement.Broker
	parts   []placement.Partition
	loads   []*partitionLoad // of each of parts
	dirs    []int            // that the parts share
}

// reset empties the view, and keeps its memory for the next round.
func (v *view) reset(partitions int) {
	v.brokers = nil
	v.parts = slices.Grow(v.parts[:0], partitions)
	v.loads = slices.Grow(v.loads[:0], partitions)
	v.dirs = slices.Grow(v.dirs[:0], 3*partitions)
}

// look joins the metadata and the reports. The result is valid until the next call.
func (m *Machine) look(now time.Time, s *controller.Situation) *view {
	img := s.Image
	m.loads.forget(img)

	v := &m.view
	v.reset(img.NumPartitions())
	seen := map[int32]presence{}
	for _, b := range img.Brokers() {
		seen[b.ID] = m.presenceOf(b.ID, b.Active(), now)
	}

	var total int64
	unreported := new(partitionLoad)
	for t := range img.Topics() {
		minISR, excluded, reported := s.MinISR(t.Name), m.settings.excludes(t.Name), m.loads.topics[t.ID]
		tiered := img.NeedsStore(t.Name)
		for i := range t.Partitions {
			p, load := &t.Partitions[i], unreported
			if i < len(reported) {
				load = &reported[i]
				load.update(p.ISR)
			}

			part := describePartition(p, load)
			part.Topic, part.ID, part.MinISR, part.Excluded = t.Name, int32(i), minISR, excluded
			part.Tiered = tiered
			v.dirs = locate(&part, load, v.dirs)

			for _, id := range part.OutOfSync {
				if _, known := seen[id]; !known { // it was unregistered, and is as lost as one that is down
					seen[id] = m.presenceOf(id, false, now)
					v.brokers = append(v.brokers, placement.Broker{ID: id, Fenced: true, FencedAt: seen[id].since})
				}
				if m.failed(now, s, p, id, seen[id]) {
					part.Failed = append(part.Failed, id)
				}
			}
			v.parts, v.loads = append(v.parts, part), append(v.loads, load)
			total += part.Bytes
		}
	}

	for _, b := range img.Brokers() {
		v.brokers = append(v.brokers, m.describeBroker(now, s, b, seen[b.ID], total))
	}
	slices.SortFunc(v.brokers, func(x, y placement.Broker) int { return cmp.Compare(x.ID, y.ID) })

	m.presence = seen
	return v
}

func (m *Machine) presenceOf(broker int32, up bool, now time.Time) presence {
	if before, known := m.presence[broker]; known && before.up == up {
		return before
	}
	return presence{up: up, since: now}
}

// failed reports whether a broker that is up has lost its replica of a partition. One that has just started gets some time to
// say that it has made a new one, as it does on a replaced disk.
func (m *Machine) failed(now time.Time, s *controller.Situation, p *metadata.Partition, broker int32, seen presence) bool {
	return seen.up && now.Sub(seen.since) >= m.settings.staleAfter() && s.Missing(s.Image.Broker(broker), p.Placement)
}

// describeBroker converts a broker. total is the size of one copy of all partitions.
func (m *Machine) describeBroker(now time.Time, s *controller.Situation, b *metadata.Broker, seen presence,
	total int64) placement.Broker {
	out := placement.Broker{ID: b.ID, Cordoned: s.Cordoned(b), Draining: s.Draining(b.ID), Fenced: !seen.up, Stale: true}
	out.NoStore = !b.HasStore()
	out.Slow = s.SetAside(b.ID)
	if b.Rack != nil {
		out.Rack = *b.Rack
	}
	if !seen.up {
		out.FencedAt = seen.since
	}

	report := m.loads.brokers[b.ID]
	if report == nil {
		return out
	}

	out.Stale = report.epoch != b.Epoch || now.Sub(report.at) > m.settings.staleAfter()
	for _, d := range report.dirs {
		offline := len(b.Directories) > 0 && !slices.Contains(b.Directories, d.id)
		dir := placement.Dir{Path: d.path, Cordoned: offline || slices.Contains(b.Cordoned, d.id) || s.Unwritable(b.ID, d.id)}
		dir.SetDisk(d.capacity, d.free, d.held, total)
		out.Dirs = append(out.Dirs, dir)
	}
	return out
}

func describePartition(p *metadata.Partition, load *partitionLoad) placement.Partition {
	out := placement.Partition{
		Replicas: p.Replicas, Adding: p.Adding, Removing: p.Removing, Leader: p.Leader, Wanted: int(p.Wanted),
		Bytes: load.bytes, BytesIn: int64(load.in),
		// The growth of an internal topic counts as a client's move, so that the balancer leaves it alone.
		ByClient: p.PlacedBy == metadata.PlacedByClient || p.Moving() && p.PlacedBy != metadata.PlacedByBalancer,
	}
	if len(p.Removing) > 0 {
		out.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
	}
	if p.PlacedAt != 0 {
		out.PlacedAt = time.Unix(int64(p.PlacedAt), 0)
	}
	out.BytesOut = int64(load.out) + out.BytesIn*int64(len(out.Replicas)-1)
	out.LatestIn = load.latestIn
	out.LatestOut = load.latestOut + load.latestIn*int64(len(out.Replicas)-1)

	for _, id := range p.Replicas {
		if p.Leader == metadata.NoLeader || !slices.Contains(p.ISR, id) {
			out.OutOfSync = append(out.OutOfSync, id)
		}
	}
	return out
}

// locate fills in the directories of a partition's replicas. They share one array, which it returns.
func locate(part *placement.Partition, load *partitionLoad, dirs []int) []int {
	first := len(dirs)
	for _, ids := range [...][]int32{part.Replicas, part.Removing} {
		for _, id := range ids {
			r := load.replica(id)
			if r == nil {
				dirs = append(dirs, placement.NoDir)
				continue
			}

			if r.futureDir != placement.NoDir {
				if part.FutureDirs == nil {
					part.FutureDirs = slices.Repeat([]int{placement.NoDir}, len(part.Replicas)+len(part.Removing))
				}
				part.FutureDirs[len(dirs)-first] = int(r.futureDir)
			}
			dirs = append(dirs, int(r.dir))
		}
	}

	part.Dirs = dirs[first:len(dirs):len(dirs)]
	return dirs
}
