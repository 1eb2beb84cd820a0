package group

import (
	"slices"

	"github.com/klamm/klamm/internal/broker/group/streams"
)

// step returns the member after its next step towards its target assignment: first it gives
// up the tasks that it should not have, and then it gets the others as soon as they are
// free. owned are the tasks that it says it has, or nil.
//
// A member that has the state of a task keeps it when the task changes its role, because the
// client turns one into the other without restoring anything.
func (g *streamsGroup) step(mem *streamsMember, owned *streams.Tasks) streamsMember {
	next := *mem
	next.previous = mem.epoch
	waits := func(lost *streams.Tasks) bool { return owned == nil || owned.Overlaps(lost) }
	if mem.state == unrevoked {
		if waits(&mem.revoking.Tasks) {
			return *mem
		}
		next.epoch++
	}

	var keep, gain, lose streams.Tasks
	target, missing := &mem.target.Tasks, false
	for role := range streams.Roles {
		for t := range target[role] {
			since, had := mem.assigned.Tasks[role][t]
			switch {
			case had:
				keep.Add(role, t, since)
			case !g.free(mem, role, t):
				missing = true
			case role != streams.Active && hasState(mem, t):
				keep.Add(role, t, 0)
			default:
				gain.Add(role, t, g.targetEpoch)
			}
		}
	}
	for role, set := range mem.assigned.Tasks {
		for t, since := range set {
			promoted := streams.Role(role) != streams.Active && target[streams.Active].Has(t)
			converted := streams.Role(role) != streams.Active && (keep[streams.Standby].Has(t) || keep[streams.Warmup].Has(t))
			if !keep[role].Has(t) && !promoted && !converted {
				lose.Add(streams.Role(role), t, since)
			}
		}
	}
	first := !lose.Empty() && waits(&lose) // there is something to give up before anything is gained
	for _, role := range []streams.Role{streams.Standby, streams.Warmup} {
		for t := range mem.assigned.Tasks[role] {
			if target[streams.Active].Has(t) && (first || !gain[streams.Active].Has(t)) {
				keep.Add(role, t, 0) // it stays a copy until it can become active
			}
		}
	}

	next.assigned, next.revoking, next.state = tasks{keep}, tasks{}, settled
	if first {
		next.revoking, next.state = tasks{lose}, unrevoked
		return next
	}
	next.epoch = g.targetEpoch
	for role, set := range gain {
		for t, since := range set {
			next.assigned.Add(streams.Role(role), t, since)
		}
	}
	if missing {
		next.state = unreleased
	}
	return next
}

// hasState reports whether the member has the task in any role.
func hasState(mem *streamsMember, t streams.Task) bool {
	return slices.ContainsFunc(mem.assigned.Tasks[:], func(s streams.Set) bool { return s.Has(t) })
}

// free reports whether a member can get a task in another role now. Only one member runs a
// task, and the members of a process share a directory for its state.
func (g *streamsGroup) free(mem *streamsMember, role streams.Role, t streams.Task) bool {
	for _, h := range g.holders[t] {
		active := h.assigned.Tasks[streams.Active].Has(t) || h.revoking.Tasks[streams.Active].Has(t)
		switch {
		case h == mem && role == streams.Warmup && active:
			return false // the state has to be closed first
		case h != mem && (h.about.ProcessId == mem.about.ProcessId || role == streams.Active && active):
			return false
		}
	}
	return true
}
