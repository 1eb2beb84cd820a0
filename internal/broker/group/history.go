package group

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// Rebalance is one entry in a group's history: from the first change until every member
// had its assignment.
type Rebalance struct {
	// Began is when it began, in ms since 1970, and Took how long it took in ms. Took is -1
	// as long as it is going on.
	Began int64 `json:"began"`
	Took  int64 `json:"took"`
	// Epoch is the group's epoch or generation at the end.
	Epoch int32 `json:"epoch"`
	// Causes say why it was necessary, in the order in which they came up.
	Causes []string `json:"causes"`
	// Before and After are the members, ordered by id. There are at most seatLimit of them.
	Before []Seat `json:"before"`
	After  []Seat `json:"after"`
}

// Seat is a member in a Rebalance.
type Seat struct {
	// Member, Client and Host identify the member.
	Member string `json:"member"`
	Client string `json:"client"`
	Host   string `json:"host"`
	// Partitions is how many partitions or tasks it had.
	Partitions int `json:"partitions"`
}

// Limits of a history. It is soft state: it begins when a broker becomes the group's
// coordinator.
const (
	historyLimit = 20
	causeLimit   = 10
	seatLimit    = 200
)

// rebalanceHistory has the last rebalances of a group.
type rebalanceHistory struct {
	done   []Rebalance // the oldest first
	now    *Rebalance  // the one that is going on
	epoch  int32       // after the last one
	seats  []Seat      // the members after the last one
	causes []string    // for the next one
}

// History returns the decision to read a group's history. The reply is a []Rebalance, the
// oldest first.
func History(groupID string) Decision {
	id := owned(groupID)
	return read(func(r *run) {
		j := r.m.histories[id]
		if j == nil {
			r.reply([]Rebalance{})
			return
		}
		list := slices.Clone(j.done)
		if j.now != nil {
			list = append(list, *j.now)
		}
		r.reply(list)
	})
}

// because notes why the group is about to rebalance.
func (r *run) because(id, format string, args ...any) {
	j := r.m.rebalanceHistory(id)
	if len(j.causes) < causeLimit {
		j.causes = append(j.causes, fmt.Sprintf(format, args...))
	}
}

func (m *Machine) rebalanceHistory(id string) *rebalanceHistory {
	j := m.histories[id]
	if j == nil {
		j = new(rebalanceHistory)
		m.histories[owned(id)] = j
	}
	return j
}

// keep brings the group's history up to date after a decision that may have changed it.
func (r *run) keep(g anyGroup) {
	id := g.common().id
	status, epoch := g.status(), g.generationID()
	settled := status == Stable || status == Empty
	j := r.m.histories[id]
	if j == nil && settled && g.size() == 0 {
		return
	}
	j = r.m.rebalanceHistory(id)
	if j.now == nil {
		if settled && epoch == j.epoch {
			j.causes = nil
			return
		}
		j.now = &Rebalance{Began: r.nowMs(), Took: -1, Causes: []string{}, Before: append([]Seat{}, j.seats...), After: []Seat{}}
	}
	if room := causeLimit - len(j.now.Causes); room > 0 {
		j.now.Causes = append(j.now.Causes, j.causes[:min(room, len(j.causes))]...)
	}
	j.causes, j.now.Epoch = nil, epoch
	if !settled {
		return
	}
	j.epoch, j.seats = epoch, g.seats()
	j.now.Took, j.now.After = r.nowMs()-j.now.Began, j.seats
	if j.done = append(j.done, *j.now); len(j.done) > historyLimit {
		j.done = slices.Delete(j.done, 0, 1)
	}
	j.now = nil
}

// open starts the history of a group that was loaded.
func (j *rebalanceHistory) open(g anyGroup) { j.epoch, j.seats = g.generationID(), g.seats() }

func (g *foreign) generationID() int32 { return 0 }
func (g *foreign) seats() []Seat       { return nil }

func (g *classic) generationID() int32 { return g.generation }

func (g *classic) seats() []Seat {
	list := make([]Seat, 0, min(len(g.members), seatLimit))
	for _, mem := range g.members[:cap(list)] {
		n, v := 0, wire.NewConsumerProtocolAssignment()
		if _, err := parseEmbedded(mem.assignment, v); err == nil && g.protocolType == consumerProtocol {
			for i := range v.AssignedPartitions {
				n += len(v.AssignedPartitions[i].Partitions)
			}
		}
		list = append(list, Seat{mem.id, mem.client.ID, mem.client.Host, n})
	}
	return list
}

func (g *modern[M, A]) generationID() int32 { return g.epoch }

func (g *modern[M, A]) seats() []Seat {
	ids := sortedKeys(g.members)
	list := make([]Seat, 0, min(len(ids), seatLimit))
	for _, id := range ids[:cap(list)] {
		mem := g.members[id]
		c := g.self.client(&mem.about)
		list = append(list, Seat{id, c.ID, c.Host, mem.assigned.count()})
	}
	return list
}

// forgetHistories removes the histories of groups that no longer exist.
func (m *Machine) forgetHistories() {
	for id := range m.histories {
		if m.groups[id] == nil {
			delete(m.histories, id)
		}
	}
}
