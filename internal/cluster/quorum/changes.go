package quorum

import (
	"slices"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// maxKRaftVersion is the highest level of the feature kraft.version: voters can change (KIP-853).
	maxKRaftVersion = 1
	// mostVoters is how many nodes get a vote by themselves. More make every decision slower, and elections too.
	mostVoters = 5
)

// memberRequest is a request about the list of voters.
type memberRequest struct {
	kind      int16 // AddRaftVoter, RemoveRaftVoter or UpdateRaftVoter
	cluster   *string
	voter     Voter
	offer     bool // a node that could vote says so, and the leader decides when
	supported bool // whether the node knows changes of the voters
	until     time.Time
	unreached error // why the leader cannot connect to the node that wants to vote
}

const (
	addVoter    = 80
	removeVoter = 81
	updateVoter = 82
)

// newMemberRequest returns nil for other messages. It keeps nothing of m.
func newMemberRequest(m wire.Message, version int16, now time.Time) *memberRequest {
	clusterOf := func(id *string) *string {
		if id != nil {
			id = new(string([]byte(*id)))
		}
		return id
	}
	r := &memberRequest{kind: m.Key(), supported: true}
	switch m := m.(type) {
	case *wire.AddRaftVoterRequest:
		r.cluster, r.voter = clusterOf(m.ClusterId), Voter{ID: m.VoterId, Directory: m.VoterDirectoryId, Endpoints: []metadata.Endpoint{}}
		for _, l := range m.Listeners {
			r.voter.Endpoints = append(r.voter.Endpoints, metadataEndpoint(l.Name, l.Host, l.Port))
		}
		r.offer, r.until = version >= 1 && !m.AckWhenCommitted, now.Add(time.Duration(max(m.TimeoutMs, 0))*time.Millisecond)
	case *wire.RemoveRaftVoterRequest:
		r.cluster, r.voter = clusterOf(m.ClusterId), Voter{ID: m.VoterId, Directory: m.VoterDirectoryId}
	case *wire.UpdateRaftVoterRequest:
		r.cluster, r.voter = clusterOf(m.ClusterId), Voter{ID: m.VoterId, Directory: m.VoterDirectoryId, Endpoints: []metadata.Endpoint{}}
		for _, l := range m.Listeners {
			r.voter.Endpoints = append(r.voter.Endpoints, metadataEndpoint(l.Name, l.Host, l.Port))
		}
		r.supported = m.KRaftVersionFeature.MaxSupportedVersion >= maxKRaftVersion
	default:
		return nil
	}
	return r
}

// response returns the response to the request; a nil error means success.
func (r *memberRequest) response(err error, s *status) wire.Message {
	c := int16(0)
	if err != nil {
		c = int16(code.Of(err))
	}
	switch r.kind {
	case addVoter:
		return &wire.AddRaftVoterResponse{ErrorCode: c, ErrorMessage: code.Message(err)}
	case removeVoter:
		return &wire.RemoveRaftVoterResponse{ErrorCode: c, ErrorMessage: code.Message(err)}
	}
	a := &wire.UpdateRaftVoterResponse{ErrorCode: c}
	a.Default()
	a.ErrorCode = c
	a.CurrentLeader.LeaderId, a.CurrentLeader.LeaderEpoch = s.leader, s.epoch
	return a
}

// changes is what the leader has to do about the list of voters. One change is under way at a time. It belongs to the loop.
type changes struct {
	opt        *Options
	membership *membership
	store      *store // read only
	leader     *leadership
	observers  *observers
	propose    func(members) (index uint64, refused, err error) // appends a list of voters to the log

	written uint64          // where its latest record is in the log
	asked   *question       // who waits until it is over, if anybody
	waiting []*question     // until a new voter has everything
	offers  map[int32]offer // nodes that could vote, by their ids: one that has lost its disk offers only its new one
}

type offer struct {
	voter Voter
	at    time.Time
}

// resign answers everybody who waits for a change, because this node does not lead any more.
func (c *changes) resign(err error) {
	if c.asked != nil {
		c.asked.done <- answer{err: errUncertain}
	}
	for _, ask := range c.waiting {
		ask.done <- answer{err: err}
	}
	c.written, c.asked, c.waiting, c.offers = 0, nil, nil, nil
}

// member answers a request about the voters, or begins what it asks for. Only the active controller calls it.
func (c *changes) member(ask *question, now time.Time) error {
	r := ask.member
	next, err := c.considerMember(r, now)
	switch {
	case ask.ctx.Err() != nil:
		ask.done <- answer{err: ask.ctx.Err()}
		return nil
	case err == errBehind && now.Before(r.until):
		c.waiting = append(c.waiting, ask)
		return nil
	case err != nil || next == nil:
		ask.done <- answer{response: r.response(err, c.leader.status.Load()), at: int64(c.store.applied)}
		return nil
	}
	refused, err := c.change(*next)
	if err != nil {
		return err
	}
	if refused != nil {
		ask.done <- answer{response: r.response(refused, c.leader.status.Load()), at: int64(c.store.applied)}
		return nil
	}
	c.asked = ask
	return nil
}

// considerMember returns the list of voters that a request asks for, or nil if there is nothing to do.
func (c *changes) considerMember(r *memberRequest, now time.Time) (*members, error) {
	voters := c.membership.members.voters
	same := slices.IndexFunc(voters, func(v Voter) bool { return v.ID == r.voter.ID })
	exact := same >= 0 && voters[same].Directory == r.voter.Directory
	switch {
	case r.cluster != nil && *r.cluster != c.opt.ClusterID:
		return nil, code.Errorf(code.InconsistentClusterId, "This is cluster %s, and the request is for cluster %s.", c.opt.ClusterID, *r.cluster)
	case r.kind != removeVoter && len(r.voter.Endpoints) == 0:
		return nil, code.Errorf(code.InvalidRequest, "The request has no endpoint of node %d. Name its controller listener.", r.voter.ID)
	case !r.supported:
		return nil, code.Errorf(code.InvalidRequest, "Node %d does not support kraft.version %d. Upgrade it.", r.voter.ID, maxKRaftVersion)
	case r.kind == addVoter && exact:
		return nil, code.Errorf(code.DuplicateVoter, "Node %d votes already.", r.voter.ID)
	case r.unreached != nil && (r.offer || same < 0):
		return nil, r.unreached
	case r.offer:
		if c.offers == nil {
			c.offers = map[int32]offer{}
		}
		c.offers[r.voter.ID] = offer{r.voter, now}
		return nil, nil
	case r.kind == addVoter && same >= 0:
		return nil, code.Errorf(code.DuplicateVoter, "Node %d votes already, with the directory %s. Remove that voter first.", r.voter.ID, voters[same].Directory)
	case r.kind != addVoter && !exact:
		return nil, code.Errorf(code.VoterNotFound, "No voter has the id %d and the directory %s.", r.voter.ID, r.voter.Directory)
	case c.changing():
		return nil, errChanging
	case r.kind == updateVoter && slices.Equal(voters[same].Endpoints, r.voter.Endpoints):
		return nil, nil
	case r.kind == updateVoter:
		next := slices.Clone(voters)
		next[same] = r.voter
		return &members{voters: next}, nil
	case r.kind == removeVoter && len(voters) == 1:
		return nil, code.Errorf(code.InvalidRequest, "Node %d is the only voter. Add another one first.", r.voter.ID)
	case r.kind == removeVoter:
		return &members{voters: slices.Delete(slices.Clone(voters), same, same+1), old: voters}, nil
	case !c.observers.caughtUp(r.voter.raftID(), now.Add(-2*c.opt.ElectionTimeout)):
		return nil, errBehind
	}
	return &members{voters: sorted(append(slices.Clone(voters), r.voter)), old: voters}, nil
}

var errBehind = code.Errorf(code.RequestTimedOut, "The node does not follow the metadata log, or is still behind. Start it, and try again once DescribeQuorum shows it without lag.")

func sorted(voters []Voter) []Voter {
	slices.SortStableFunc(voters, func(a, b Voter) int { return int(a.ID) - int(b.ID) })
	return voters
}

// changing reports whether a change of the voters is under way.
func (c *changes) changing() bool {
	return c.membership.members.old != nil || c.written > c.store.applied
}

// change writes a list of voters to the log.
func (c *changes) change(m members) (refused, err error) {
	index, refused, err := c.propose(m)
	if refused == nil && err == nil {
		c.written = index
	}
	return refused, err
}

// reshape goes on with the change that is under way, or begins one that nobody had to ask for. It reports whether
// it has written something. Only an active controller that is not stopping calls it.
func (c *changes) reshape(now time.Time) (bool, error) {
	if c.written > c.store.applied {
		return false, nil
	}
	var next members
	switch {
	case c.membership.members.old != nil:
		next = members{voters: c.membership.members.voters, old: []Voter{}}
	case c.membership.moved():
		next.voters = slices.Clone(c.membership.members.voters)
		for i := range next.voters {
			if next.voters[i].raftID() == c.membership.self {
				next.voters[i].Endpoints = c.opt.Endpoints
			}
		}
	default:
		grown := grow(c.membership.members.voters, c.candidates(now))
		if grown == nil {
			return false, nil
		}
		next = members{voters: grown, old: c.membership.members.voters}
	}
	refused, err := c.change(next)
	return refused == nil, err
}

// candidates returns the nodes that could vote now: they have asked for it lately, have everything, and do not take
// the place of a voter that is alive.
func (c *changes) candidates(now time.Time) (ready []Voter) {
	recent := now.Add(-3 * c.opt.ElectionTimeout)
	for id, o := range c.offers {
		if o.at.Before(recent) {
			delete(c.offers, id)
			continue
		}
		alive := slices.ContainsFunc(c.membership.members.voters, func(v Voter) bool {
			return v.ID == o.voter.ID && (v.raftID() == c.membership.self || c.membership.seen[v.raftID()].After(recent))
		})
		if !alive && c.observers.caughtUp(o.voter.raftID(), recent) {
			ready = append(ready, o.voter)
		}
	}
	return sorted(ready)
}

// grow returns the voters once nodes that offer to vote have got a vote, or nil if nothing changes. Votes are given
// in pairs, because two voters survive no more failures than one, and four no more than three: it is 1, 3 or 5 of
// them. A voter that returns with another directory has lost its disk, and takes its old place.
func grow(voters, offers []Voter) []Voter {
	next := slices.Clone(voters)
	changed := false
	var fresh []Voter
	for _, o := range offers {
		switch i := slices.IndexFunc(next, func(v Voter) bool { return v.ID == o.ID }); {
		case i < 0:
			fresh = append(fresh, o)
		case next[i].Directory != o.Directory:
			next[i], changed = o, true
		}
	}
	for len(next) < mostVoters {
		missing := 1 + len(next)%2 // to the next odd number
		if len(fresh) < missing {
			break
		}
		next, fresh, changed = append(next, fresh[:missing]...), fresh[missing:], true
	}
	if !changed {
		return nil
	}
	return sorted(next)
}

// changed answers whoever asked for a change, once it is over.
func (c *changes) changed() {
	if ask := c.asked; ask != nil && c.membership.members.old == nil && c.written <= c.store.applied {
		c.asked = nil
		ask.done <- answer{response: ask.member.response(nil, c.leader.status.Load()), at: int64(c.store.applied)}
	}
}

// retryMembers looks again at requests that wait for a new voter to catch up.
func (c *changes) retryMembers(now time.Time) error {
	waiting := c.waiting
	c.waiting = nil
	for i, ask := range waiting {
		if err := c.member(ask, now); err != nil {
			c.waiting = append(c.waiting, waiting[i+1:]...)
			return err
		}
	}
	return nil
}

// metadataEndpoint copies an endpoint out of a request.
func metadataEndpoint(name, host string, port uint16) metadata.Endpoint {
	return metadata.Endpoint{Listener: string([]byte(name)), Host: string([]byte(host)), Port: port}
}
