package group

import "github.com/klamm/klamm/internal/broker/machine"

// A cluster that comes from a restore point inherits the members that its groups had then. They have either died with
// the lost cluster, or have read further than the restored logs reach. So Loaded removes every member whose record is
// inherited. That needs no mark: it replaces those records, and a later load finishes what an earlier one has left.

// noteInherited tracks which members' records are from before a restore.
func (m *Machine) noteInherited(kind int16, r machine.Record) {
	switch kind {
	case keyGroupMetadata, keyConsumerMember, keyShareMember, keyStreamsMember:
	default:
		return
	}

	if r.Inherited && r.Value != nil {
		m.inherited[string(r.Key)] = struct{}{}
	} else {
		delete(m.inherited, string(r.Key))
	}
}

// evictInherited removes the members whose records are inherited.
func (r *run) evictInherited() {
	if len(r.m.inherited) == 0 {
		return
	}

	for _, id := range sortedKeys(r.m.groups) {
		r.m.groups[id].evictInherited(r)
	}
	r.m.inherited = make(map[string]struct{})
}

func (r *run) isInherited(key []byte) bool {
	_, ok := r.m.inherited[string(key)]
	return ok
}

const evictedReason = "the cluster was restored, so the members from before were removed"

func (g *foreign) evictInherited(*run) {}

func (g *classic) evictInherited(r *run) {
	if len(g.members) == 0 || !r.isInherited(groupKey(g.id)) {
		return
	}

	r.because(g.id, evictedReason)
	for len(g.members) > 0 {
		r.dropMember(g, g.members[0])
	}
	r.rebalance(g)
}

// evictInherited removes the members in one step. Otherwise the group could move the rest to the classic protocol.
func (g *consumerGroup) evictInherited(r *run) {
	if members := g.inheritedMembers(r); len(members) > 0 {
		r.because(g.id, evictedReason)
		g.part(r, members...)
	}
}

func (g *modern[M, A]) evictInherited(r *run) {
	members := g.inheritedMembers(r)
	if len(members) == 0 {
		return
	}

	r.because(g.id, evictedReason)
	for _, mem := range members {
		g.expel(r, mem.id)
	}
	g.bump(r)
	g.settle(r)
}

func (g *modern[M, A]) inheritedMembers(r *run) (members []*modernMember[M, A]) {
	for _, id := range sortedKeys(g.members) {
		if r.isInherited(memberKeyOf(g.self.records().member, g.id, id)) {
			members = append(members, g.members[id])
		}
	}

	return members
}
