package group

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/task"
)

// assign shares out the tasks evenly, and returns an assignment for each member. A task stays where it is if it can, or else goes
// to a standby. A task that has to move away from a member goes to nobody, until that member has joined again without it.
func assign(members []subscription, tasks []task.ID, hasState func(task.ID) bool, standbys int) []Assignment {
	owners := balance(members, tasks)
	assignments := make([]Assignment, len(members))
	var endpoints []string
	for _, m := range members {
		if m.Endpoint != "" && !slices.Contains(endpoints, m.Endpoint) {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	for _, id := range tasks {
		claimant := slices.IndexFunc(members, func(m subscription) bool { return slices.Contains(m.Claimed, id) })
		owner, preparing := place(members, owners[id], claimant)
		switch {
		case claimant < 0 || claimant == owner:
			assignments[owner].Active = append(assignments[owner].Active, id)
		case slices.Contains(members[owner].Standby, id):
			assignments[owner].Standby = append(assignments[owner].Standby, id) // so that it is still chosen in the next round
		}
		if !hasState(id) {
			continue
		}
		// A standby in the same process would share the local state, and its fate.
		used := []string{members[owner].Process}
		if preparing >= 0 && members[preparing].Process != members[owner].Process {
			assignments[preparing].Standby = append(assignments[preparing].Standby, id)
			used = append(used, members[preparing].Process)
		}
		for range standbys {
			best := pick(members, func(i int) (ok bool, cost int) {
				if cost = 2 * len(assignments[i].Standby); !members[i].has(id) {
					cost += 3
				}
				return !slices.Contains(used, members[i].Process), cost
			})
			if best >= 0 {
				assignments[best].Standby, used = append(assignments[best].Standby, id), append(used, members[best].Process)
			}
		}
	}
	for i := range assignments {
		assignments[i].Endpoints = endpoints
	}
	return assignments
}

// place returns the member that should run the task of a view or a pool, and one that prepares to, or -1. It returns the
// balanced choice unless a member asks for the task. claimant may be -1.
func place(members []subscription, balanced, claimant int) (owner, preparing int) {
	placementOf := func(i int) materialize.Placement {
		if members[i].Placement == nil {
			return materialize.Elsewhere
		}
		return *members[i].Placement
	}

	// Servers learn of a new placement one by one, so two may ask at once.
	keenest := pick(members, func(i int) (bool, int) { return placementOf(i) != materialize.Elsewhere, -int(placementOf(i)) })
	switch {
	case keenest < 0:
		return balanced, -1
	case claimant < 0 && placementOf(keenest) == materialize.Preparing && len(members[balanced].Standby) > 0:
		return balanced, keenest // it has the state already
	case claimant < 0:
		return keenest, -1
	case placementOf(claimant) != materialize.Elsewhere:
		return claimant, -1
	case placementOf(keenest) == materialize.Ready:
		return keenest, -1
	}

	return claimant, keenest
}

// balance returns the member that should run each task. The members' numbers of tasks differ by at most one.
func balance(members []subscription, tasks []task.ID) map[task.ID]int {
	// By partition, so that a member keeps a part of each subtopology.
	tasks = slices.SortedFunc(slices.Values(tasks), func(a, b task.ID) int { return cmp.Or(cmp.Compare(a.Partition, b.Partition), a.Compare(b)) })
	owners, load := map[task.ID]int{}, make([]int, len(members))
	share, extra := len(tasks)/len(members), len(tasks)%len(members)
	for _, prefers := range []func(subscription, task.ID) bool{
		func(m subscription, id task.ID) bool { return slices.Contains(m.Claimed, id) },
		func(m subscription, id task.ID) bool { return slices.Contains(m.Standby, id) },
		func(subscription, task.ID) bool { return true },
	} {
		for _, id := range tasks {
			if _, done := owners[id]; done {
				continue
			}
			best := pick(members, func(i int) (bool, int) {
				return prefers(members[i], id) && (load[i] < share || load[i] == share && extra > 0), load[i]
			})
			if best < 0 {
				continue
			}
			if owners[id], load[best] = best, load[best]+1; load[best] > share {
				extra--
			}
		}
	}
	return owners
}

// pick returns the eligible member with the lowest cost, or -1.
func pick(members []subscription, rate func(i int) (eligible bool, cost int)) int {
	best, lowest := -1, 0
	for i := range members {
		if eligible, cost := rate(i); eligible && (best < 0 || cost < lowest) {
			best, lowest = i, cost
		}
	}
	return best
}

// has reports whether a member has local state for a task.
func (m subscription) has(id task.ID) bool {
	return slices.Contains(m.Claimed, id) || slices.Contains(m.Standby, id)
}
