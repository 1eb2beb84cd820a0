package balancer

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

func newStatus(state balancing.State, reason string) *balancing.Status {
	return &balancing.Status{
		State: state, Reason: reason, Controller: -1,
		Nodes: []balancing.Node{}, Moves: []balancing.Move{}, Unmet: []balancing.Unmet{},
	}
}

// status describes the cluster after a round.
func (m *Machine) status(r *Round, refusals []balancing.Unmet) *balancing.Status {
	s := newStatus(balancing.Ready, "")
	s.PlannedAt, s.Nodes = r.now, m.nodes(r.view)
	s.Shortage = r.view.shortage(r.situation)
	for _, running := range m.moves.running {
		s.Moves = append(s.Moves, running.Move)
	}

	// One broker with one directory has nothing to balance, and health has its own warning of a full disk.
	alone := len(r.view.brokers) == 1 && len(r.view.brokers[0].Dirs) <= 1
	for _, u := range r.Unmet {
		if u.NoRoom {
			u.Reason += "; add a node or a disk, or raise " + balancing.KeyMaxDiskLoad
		}
		stall := !u.Paused && protects(u.Goal) && !(alone && u.Goal == placement.Disks)
		s.Unmet = append(s.Unmet, balancing.Unmet{Goal: string(u.Goal), Reason: u.Reason, Waiting: u.Paused, Stall: stall})
	}
	s.Unmet = slices.Concat(s.Unmet, refusals, m.moves.stuck(r.now, m.settings.stuckAfter()), leadersStay(r))
	if s.Unmet == nil {
		s.Unmet = []balancing.Unmet{}
	}

	stall := slices.IndexFunc(s.Unmet, func(u balancing.Unmet) bool { return u.Stall })
	switch {
	case !m.settings.enabled:
		s.State, s.Paused = balancing.Off, true
		s.Reason = balancing.KeyEnable + " is false; klamm cluster balancer resume turns it on"
	case stall >= 0:
		s.State, s.Reason = balancing.Stalled, s.Unmet[stall].Reason
	case len(s.Moves)+len(r.Moves)+len(r.Cancellations) > 0:
		s.State = balancing.Moving
	}
	return s
}

// protects reports whether replicas are at risk, or the operator's request is open, while a goal is not met.
func protects(goal placement.Goal) bool {
	return goal == placement.Rebuild || goal == placement.Drain || goal == placement.Racks || goal == placement.Disks
}

// leadersStay says that the balancer's choice of preferred leaders has no effect, if that is so.
func leadersStay(r *Round) []balancing.Unmet {
	elsewhere := func(p placement.Partition) bool { return p.Leader >= 0 && p.Leader != p.Replicas[0] }
	if r.situation.AutoRebalance || !slices.ContainsFunc(r.view.parts, elsewhere) {
		return nil
	}

	reason := "some partitions are not led by their preferred replicas, because auto.leader.rebalance.enable is false"
	return []balancing.Unmet{{Goal: string(placement.Leaders), Reason: reason}}
}

// nodes returns the brokers with what they hold now.
func (m *Machine) nodes(v *view) []balancing.Node {
	nodes := make([]balancing.Node, len(v.brokers))
	byID := make(map[int32]*balancing.Node, len(v.brokers))
	stranded := placement.FindStranded(v.brokers, v.parts)
	for i, b := range v.brokers {
		nodes[i] = m.node(b)
		nodes[i].Stranded = stranded[b.ID].Replicas
		nodes[i].StrandedReason = strings.Join(stranded[b.ID].Reasons, ", or ")
		byID[b.ID] = &nodes[i]
	}

	for i := range v.parts {
		part := &v.parts[i]
		for _, ids := range [...][]int32{part.Replicas, part.Removing} {
			for _, id := range ids {
				if n := byID[id]; n != nil {
					n.Replicas++
					if !n.Down {
						n.BytesIn += part.BytesIn
					}
				}
			}
		}
		if n := byID[part.Leader]; n != nil {
			n.Leaders++
			n.BytesOut += part.BytesOut
		}
	}

	for i := range nodes {
		if n := &nodes[i]; n.Down && n.Replicas == 0 {
			n.RebuildAt, n.Bytes = time.Time{}, 0
		}
	}
	return nodes
}

func (m *Machine) node(b placement.Broker) balancing.Node {
	n := balancing.Node{ID: b.ID, Rack: b.Rack, Draining: b.Draining, Cordoned: b.Cordoned, Down: b.Fenced,
		Stale: b.Stale && !b.Fenced}
	if after := m.settings.policy.RebuildAfter; b.Fenced && after >= 0 && m.settings.enabled {
		n.RebuildAt = b.FencedAt.Add(after)
	}

	if report := m.loads.brokers[b.ID]; report != nil {
		for _, d := range report.dirs {
			n.Bytes += d.held
			if d.capacity > 0 {
				n.DiskLoad = max(n.DiskLoad, 1-float64(d.free)/float64(d.capacity))
			}
		}
	}
	return n
}
