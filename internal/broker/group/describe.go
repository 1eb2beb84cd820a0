package group

import (
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// describeGroupIDNotFound is the version of DescribeGroups that knows that error (KIP-1043).
const describeGroupIDNotFound = 6

// Describe returns the decision to describe a group. The reply is a
// *wire.DescribeGroupsResponseDescribedGroup without authorized operations. A group
// that does not exist is Dead, and from version 6 on GROUP_ID_NOT_FOUND as well.
func Describe(groupID string, version int16) Decision {
	id := owned(groupID)
	return read(func(r *run) { r.reply(r.m.describe(id, version)) })
}

func (m *Machine) describe(id string, version int16) *wire.DescribeGroupsResponseDescribedGroup {
	d := &wire.DescribeGroupsResponseDescribedGroup{
		GroupId: id, GroupState: Dead.String(), AuthorizedOperations: -1 << 31,
		Members: []wire.DescribeGroupsResponseDescribedGroupMember{},
	}
	g := find[*classic](m, id)
	if g == nil {
		if version >= describeGroupIDNotFound {
			message := "Group " + id + " not found."
			if m.groups[id] != nil {
				message = "Group " + id + " is not a classic group."
			}
			d.ErrorCode, d.ErrorMessage = int16(code.GroupIdNotFound), &message
		}
		return d
	}
	d.GroupState, d.ProtocolType = g.state.String(), g.protocolType
	for _, mem := range g.members {
		dm := wire.DescribeGroupsResponseDescribedGroupMember{
			MemberId: mem.id, GroupInstanceId: mem.instance, ClientId: mem.client.ID, ClientHost: mem.client.Host,
			MemberAssignment: mem.assignment,
		}
		if g.state == Stable {
			dm.MemberMetadata = g.metadata(mem)
		}
		d.Members = append(d.Members, dm)
	}
	if g.state == Stable && g.protocol != nil {
		d.ProtocolData = *g.protocol
	}
	return d
}

// List returns the decision to list the shard's groups. The reply is a
// *wire.ListGroupsResponse. Empty filters match everything. The case of states (KIP-518)
// and types (KIP-848) does not matter.
func List(req *wire.ListGroupsRequest) Decision {
	states, types := lower(req.StatesFilter), lower(req.TypesFilter)
	return read(func(r *run) {
		resp := &wire.ListGroupsResponse{Groups: []wire.ListGroupsResponseListedGroup{}}
		for _, id := range sortedKeys(r.m.groups) {
			g := r.m.groups[id]
			state, kind := g.status().String(), g.kind()
			if kind == Unknown || !passes(states, state) || !passes(types, kind.String()) {
				continue
			}
			resp.Groups = append(resp.Groups, wire.ListGroupsResponseListedGroup{
				GroupId: id, ProtocolType: g.listedType(), GroupState: state, GroupType: kind.String(),
			})
		}
		r.reply(resp)
	})
}

func lower(filter []string) map[string]bool {
	set := make(map[string]bool, len(filter))
	for _, s := range filter {
		set[strings.ToLower(strings.TrimSpace(s))] = true
	}
	return set
}

func passes(filter map[string]bool, s string) bool {
	return len(filter) == 0 || filter[strings.ToLower(s)]
}

// Delete returns the decision to delete a group and its offsets. The reply is a
// *wire.DeleteGroupsResponseDeletableGroupResult, with NON_EMPTY_GROUP if the group has
// members and GROUP_ID_NOT_FOUND if it does not exist.
func Delete(groupID string) Decision {
	id := owned(groupID)
	return decide(func(r *run) {
		r.inTurn(id, func(r *run) {
			if g := find[*shareGroup](r.m, id); g != nil && g.status() == Empty {
				r.deleteShare(g)
				return
			}
			r.reply(&wire.DeleteGroupsResponseDeletableGroupResult{GroupId: id, ErrorCode: int16(r.deleteGroup(id))})
		})
	})
}

func (r *run) deleteGroup(id string) code.Error {
	g := r.m.groups[id]
	switch {
	case g == nil:
		return code.GroupIdNotFound
	case g.status() != Empty || g.kind() == Unknown:
		return code.NonEmptyGroup
	}
	for _, at := range r.m.offsets.groups[id].partitions() {
		r.dropOffset(place{id, at})
	}
	r.m.kept.each(func(t DeletedTopic, at place, _ offset) {
		if at.group == id {
			r.dropKept(t, at)
		}
	})
	g.delete(r)
	return code.None
}
