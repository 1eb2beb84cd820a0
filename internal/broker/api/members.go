package api

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// memberCall is a heartbeat or a commit, with all the memory that it takes until it is answered. Members of groups send these all the
// time, so the next call uses the same memory, and they leave no garbage.
type memberCall struct {
	parkedGroup
	api  *groupAPIs
	conn *rpc.Conn

	commit    wire.CommitReader
	committed group.Commit

	heartbeat wire.HeartbeatRequest
	beat      group.Beat

	consumerHeartbeat wire.ConsumerGroupHeartbeatRequest
	consumerBeat      group.ConsumerBeat
	visible           func(topic string) bool
}

// memberCall returns memory for a call.
func (api *groupAPIs) memberCall(c *rpc.Call) *memberCall {
	s := scratchOf(c.Conn)
	if s.member == nil {
		if s.member, _ = api.idle.Get().(*memberCall); s.member == nil {
			p := &memberCall{api: api}
			p.errors, p.turn, p.visible = api.errors, p.response, p.sees
			s.member = p
		}
	}
	p := s.member
	p.key, p.version, p.conn = c.Header.Key, c.Header.Version, c.Conn
	return p
}

// ask submits the decision on a call, and returns the response, or parks the reply if it does not come at once.
func (p *memberCall) ask(c *rpc.Call, r *rpc.Reply, groupID string, d group.Decision) wire.Message {
	p.api.groups.Do(groupID, d, &p.Pending)
	body := p.Take()
	if body == nil {
		scratchOf(c.Conn).member = nil // it waits with the reply
		r.Park(p)
		return nil
	}
	response := p.response(body)
	p.forget()
	return response
}

// response makes the response from the coordinator's result, which is an error if it failed.
func (p *memberCall) response(body any) wire.Message {
	err, failed := body.(error)
	if !failed {
		return body.(wire.Message)
	}
	e := code.Of(err)
	switch p.key {
	case keyOffsetCommit:
		return group.CommitError(&p.commit.Request, e)
	case keyHeartbeat:
		if e == code.CoordinatorLoadInProgress { // the member is most likely in the group that is being loaded
			e = code.None
		}
		return &wire.HeartbeatResponse{ErrorCode: int16(e)}
	}
	return p.api.refuseMember(e)
}

// forget drops all references to the request.
func (p *memberCall) forget() {
	switch p.conn = nil; p.key {
	case keyOffsetCommit:
		p.commit.Release()
	case keyHeartbeat:
		p.heartbeat = wire.HeartbeatRequest{}
	default:
		p.consumerHeartbeat = wire.ConsumerGroupHeartbeatRequest{}
	}
}

// Finish implements rpc.Parked.
func (p *memberCall) Finish(r *rpc.Reply, now time.Time) bool {
	if !p.parkedGroup.Finish(r, now) {
		return false
	}
	p.Await(nil)
	p.forget()
	p.api.idle.Put(p)
	return true
}

// heartbeat serves members of classic groups.
func (api *groupAPIs) heartbeat(_ context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
	p := api.memberCall(c)
	q, d := &p.heartbeat, wire.NewDecoder(c.Body)
	if q.Decode(&d, c.Header.Version); d.Err() != nil {
		refuse(r, d.Err())
		return nil
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		return &wire.HeartbeatResponse{ErrorCode: int16(code.GroupAuthorizationFailed)}
	}
	c.Conn.Did.Member(q.GroupId)
	return p.ask(c, r, q.GroupId, p.beat.Decision(q))
}

// consumerGroupHeartbeat serves members of groups with group.protocol=consumer (KIP-848).
func (api *groupAPIs) consumerGroupHeartbeat(_ context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
	p := api.memberCall(c)
	q, d := &p.consumerHeartbeat, wire.NewDecoder(c.Body)
	if q.Decode(&d, c.Header.Version); d.Err() != nil {
		refuse(r, d.Err())
		return nil
	}
	if err := api.serves("consumer", metadata.GroupFeature); err != nil {
		return api.refuseMember(err)
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		return api.refuseMember(code.GroupAuthorizationFailed)
	}
	if slices.ContainsFunc(q.SubscribedTopicNames, func(name string) bool { return !p.sees(name) }) {
		return api.refuseMember(code.TopicAuthorizationFailed)
	}
	c.Conn.Did.Member(q.GroupId)
	return p.ask(c, r, q.GroupId, p.consumerBeat.Decision(q, c.Header.Version, group.Client{ID: c.Header.ClientID, Host: c.Conn.Host()}, p.visible))
}

// sees reports whether the member may see a topic.
func (p *memberCall) sees(topic string) bool {
	return p.api.authorizer.Allowed(p.conn.Subject(), p.conn.Remote, auth.Describe, auth.Topic, topic)
}

// refuseMember returns the response to a ConsumerGroupHeartbeat that failed.
func (api *groupAPIs) refuseMember(err error) wire.Message {
	a := wire.NewConsumerGroupHeartbeatResponse()
	a.ErrorCode, a.ErrorMessage = api.failure(err)
	return a
}

// fenceHolds reports whether the mirroring.Fence of a mirror's commit holds.
func (api *groupAPIs) fenceHolds(fence []byte) bool {
	image := api.feed.Image()
	configs := func(topic string) map[string]string { return image.Config(metadata.TopicResource, topic) }

	return mirroring.FenceHolds(fence, configs)
}

// offsetCommit stores a group's offsets. Partitions that the client may not read or that do not exist fail individually.
func (api *groupAPIs) offsetCommit(_ context.Context, c *rpc.Call, r *rpc.Reply) wire.Message {
	p := api.memberCall(c)
	if err := p.commit.Read(c.Body, c.Header.Version); err != nil {
		refuse(r, err)
		return nil
	}
	q := &p.commit.Request
	if q.GenerationIdOrMemberEpoch < 0 {
		stateOf(c.Conn).commits.note(q.GroupId, c.Arrived)
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		return group.CommitError(q, code.GroupAuthorizationFailed)
	}
	if fence, ok := q.Tags.Field(tagged.MirrorCommit); ok && !api.fenceHolds(fence) {
		return group.CommitError(q, code.PolicyViolation)
	}
	c.Conn.Did.Member(q.GroupId)
	if part, refused := api.checkCommit(c, q, c.Header.Version >= 10); part != q {
		return api.commitPart(c, q, part, refused, r)
	}
	return p.ask(c, r, q.GroupId, p.committed.Decision(q, c.Header.Version))
}
