package api

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/delivery"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// groupAPIs serves the APIs about groups: their members, committed offsets and coordinators.
type groupAPIs struct {
	permissions
	failures
	endpoints
	settings
	controller   *controllerClient
	groups       *coordinator.Groups
	transactions *coordinator.Transactions
	shares       *coordinator.Shares
	router       *coordinator.Router
	delivery     *delivery.Set
	lag          *lagAPI
	errors       *errorCounts
	protocols    []string  // that are served
	idle         sync.Pool // *memberCall
}

// parkedGroup is a reply that waits for the coordinator: for other members to join, or for records to be committed.
type parkedGroup struct {
	coordinator.Pending
	errors       *errorCounts
	key, version int16
	// turn makes the response from the coordinator's result, which is an error if it failed.
	turn func(body any) wire.Message
}

// answer returns the response, or parks the reply until there is one.
func (p *parkedGroup) answer(r *rpc.Reply) wire.Message {
	if body := p.Take(); body != nil {
		return p.turn(body)
	}
	r.Park(p)
	return nil
}

// Deadline implements rpc.Parked: the coordinator has its own timeouts.
func (p *parkedGroup) Deadline() time.Time { return time.Time{} }

// Finish implements rpc.Parked.
func (p *parkedGroup) Finish(r *rpc.Reply, _ time.Time) bool {
	body := p.Take()
	if body == nil {
		return false
	}
	response := p.turn(body)
	throttled(r, response, 0)
	p.errors.answered(p.key, response)
	r.Buf = response.Append(r.Buf, p.version)
	return true
}

// Drop implements rpc.Parked.
func (p *parkedGroup) Drop() { p.Cancel() }

// parkedRebalance is the reply to a member that waits for the rest of its group.
type parkedRebalance struct{ *parkedGroup }

// End implements rpc.Ending: this broker is stopping, so the member has to look for the new coordinator.
func (p parkedRebalance) End(r *rpc.Reply) bool {
	if p.Finish(r, time.Time{}) {
		return true
	}
	p.Cancel()
	response := p.turn(code.NotCoordinator)
	throttled(r, response, 0)
	p.errors.answered(p.key, response)
	r.Buf = response.Append(r.Buf, p.version)
	return true
}

// decideGroup submits a decision about a group, and parks the reply if it does not come at once. fail makes the response for an error.
func (api *groupAPIs) decideGroup(c *rpc.Call, r *rpc.Reply, groupID string, d group.Decision, fail func(code.Error) wire.Message) wire.Message {
	return api.askGroup(c, groupID, d, fail).answer(r)
}

// rebalance is decideGroup for decisions that wait for other members.
func (api *groupAPIs) rebalance(c *rpc.Call, r *rpc.Reply, groupID string, d group.Decision, fail func(code.Error) wire.Message) wire.Message {
	r.Park(parkedRebalance{api.askGroup(c, groupID, d, fail)})
	return nil
}

// askGroup submits a decision about a group to its coordinator.
func (api *groupAPIs) askGroup(c *rpc.Call, groupID string, d group.Decision, fail func(code.Error) wire.Message) *parkedGroup {
	p := &parkedGroup{errors: api.errors, key: c.Header.Key, version: c.Header.Version}
	p.turn = func(body any) wire.Message {
		if err, failed := body.(error); failed {
			return fail(code.Of(err))
		}
		return body.(wire.Message)
	}
	api.groups.Do(groupID, d, &p.Pending)
	return p
}

// client returns a copy of the member's client id and address.
func client(c *rpc.Call) group.Client {
	return group.Client{ID: strings.Clone(c.Header.ClientID), Host: c.Conn.Host()}
}

func (api *groupAPIs) joinGroup(c *rpc.Call, q *wire.JoinGroupRequest, r *rpc.Reply) wire.Message {
	memberID, version := strings.Clone(q.MemberId), c.Header.Version // the request's memory is reused before a parked reply can fail
	fail := func(e code.Error) wire.Message {
		a := wire.NewJoinGroupResponse()
		a.ErrorCode, a.MemberId = int16(e), memberID
		if version >= 7 {
			a.ProtocolType = nil
		}
		return a
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		a := fail(code.GroupAuthorizationFailed).(*wire.JoinGroupResponse)
		if version >= 7 {
			a.ProtocolName = nil
		}
		return a
	}
	c.Conn.Did.Member(q.GroupId)
	return api.rebalance(c, r, q.GroupId, group.Join(q, version, client(c)), fail)
}

func (api *groupAPIs) syncGroup(c *rpc.Call, q *wire.SyncGroupRequest, r *rpc.Reply) wire.Message {
	fail := func(e code.Error) wire.Message {
		a := wire.NewSyncGroupResponse()
		a.ErrorCode = int16(e)
		return a
	}
	switch {
	case !api.allowed(c, auth.Read, auth.Group, q.GroupId):
		return fail(code.GroupAuthorizationFailed)
	case c.Header.Version >= 5 && (q.ProtocolType == nil || q.ProtocolName == nil):
		return fail(code.InconsistentGroupProtocol)
	}
	return api.rebalance(c, r, q.GroupId, group.Sync(q), fail)
}

func (api *groupAPIs) leaveGroup(c *rpc.Call, q *wire.LeaveGroupRequest, r *rpc.Reply) wire.Message {
	fail := func(e code.Error) wire.Message { return &wire.LeaveGroupResponse{ErrorCode: int16(e)} }
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		return fail(code.GroupAuthorizationFailed)
	}
	return api.decideGroup(c, r, q.GroupId, group.Leave(q, c.Header.Version), fail)
}

// commitPart commits the part of a request that the client may commit, which checkCommit has returned with the errors of the others.
func (api *groupAPIs) commitPart(c *rpc.Call, q, part *wire.OffsetCommitRequest, refused []code.Error, r *rpc.Reply) wire.Message {
	var body any = code.None // unless somebody has to be asked
	p := &parkedGroup{errors: api.errors, key: c.Header.Key, version: c.Header.Version}
	if len(part.Topics) > 0 {
		api.groups.Do(q.GroupId, group.CommitOffsets(part, c.Header.Version), &p.Pending)
		body = p.Take()
	}
	shape := commitShape(q)
	p.turn = func(body any) wire.Message { return mergeCommit(shape, refused, body) }
	if body != nil {
		return p.turn(body)
	}
	r.Park(p)
	return nil
}

// checkCommit returns the part of a commit that the client may make. refused is nil if that is all of it, and otherwise has an
// error or code.None for each partition. byID says that topics have ids instead of names. Either way, q has both afterwards if they
// are known, and the names outlive the request.
func (api *groupAPIs) checkCommit(c *rpc.Call, q *wire.OffsetCommitRequest, byID bool) (ask *wire.OffsetCommitRequest, refused []code.Error) {
	image := api.feed.Image()
	n, whole := 0, true
	for i := range q.Topics {
		t := &q.Topics[i]
		whole = whole && len(t.Partitions) > 0
		var m *metadata.Topic
		if byID {
			m = image.TopicByID(t.TopicId)
		} else {
			m = image.Topic(t.Name)
		}
		if m != nil {
			t.Name, t.TopicId = m.Name, m.ID
		}
		for _, p := range t.Partitions {
			e := code.None
			switch {
			case m == nil && byID:
				e = code.UnknownTopicId
			case !api.allowed(c, auth.Read, auth.Topic, t.Name):
				e = code.TopicAuthorizationFailed
			case m == nil || p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(m.Partitions):
				e = code.UnknownTopicOrPartition
			}
			if e != code.None && refused == nil {
				refused = make([]code.Error, n, n+len(t.Partitions))
			}
			if n++; refused != nil {
				refused = append(refused, e)
			}
		}
	}
	if refused == nil && whole {
		return q, nil
	}
	part := *q
	part.Topics, n = nil, 0
	for _, t := range q.Topics {
		t.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), func(wire.OffsetCommitRequestOffsetCommitRequestPartition) bool {
			n++
			return refused != nil && refused[n-1] != code.None
		})
		if len(t.Partitions) > 0 {
			part.Topics = append(part.Topics, t)
		}
	}
	return &part, refused
}

// commitShape returns a response with all partitions of the request. It does not use the request's memory.
func commitShape(q *wire.OffsetCommitRequest) *wire.OffsetCommitResponse {
	a := &wire.OffsetCommitResponse{}
	for i := range q.Topics {
		t := &q.Topics[i]
		r := wire.OffsetCommitResponseOffsetCommitResponseTopic{Name: strings.Clone(t.Name), TopicId: t.TopicId}
		for _, p := range t.Partitions {
			r.Partitions = append(r.Partitions, wire.OffsetCommitResponseOffsetCommitResponsePartition{PartitionIndex: p.PartitionIndex})
		}
		if r.Partitions != nil {
			a.Topics = append(a.Topics, r)
		}
	}
	return a
}

// mergeCommit fills in the error codes of the partitions: those that checkCommit has refused, and for the others those in the
// coordinator's response, which has them in the same order. body can also be an error for all of them. The names in it may belong to
// the request, whose memory has been reused by then.
func mergeCommit(shape *wire.OffsetCommitResponse, refused []code.Error, body any) *wire.OffsetCommitResponse {
	var asked []wire.OffsetCommitResponseOffsetCommitResponsePartition
	if done, ok := body.(*wire.OffsetCommitResponse); ok {
		for i := range done.Topics {
			asked = append(asked, done.Topics[i].Partitions...)
		}
	}
	n := 0
	for i := range shape.Topics {
		for k := range shape.Topics[i].Partitions {
			p := &shape.Topics[i].Partitions[k]
			switch err, failed := body.(error); {
			case refused != nil && refused[n] != code.None:
				p.ErrorCode = int16(refused[n])
			case failed:
				p.ErrorCode = int16(code.Of(err))
			default:
				p.ErrorCode, asked = asked[0].ErrorCode, asked[1:]
			}
			n++
		}
	}
	return shape
}

// groupsAtOnce is how many groups of a request are read concurrently.
const groupsAtOnce = 16

// offsetFetch returns committed offsets, from version 8 on for several groups.
func (api *groupAPIs) offsetFetch(ctx context.Context, c *rpc.Call, q *wire.OffsetFetchRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Groups)) {
		return nil
	}
	if c.Header.Version < 8 {
		one := api.fetchOffsets(ctx, c, group.GroupOf(q), q.RequireStable)
		if one.ErrorCode != 0 && c.Header.Version < 2 { // which have no error for the whole group
			for _, t := range q.Topics {
				one.Topics = append(one.Topics, failedOffsets(t.Name, wire.UUID{}, t.PartitionIndexes, one.ErrorCode))
			}
		}
		return group.ResponseOf(&one)
	}
	a := &wire.OffsetFetchResponse{Groups: make([]wire.OffsetFetchResponseOffsetFetchResponseGroup, len(q.Groups))}
	var some errgroup.Group
	some.SetLimit(groupsAtOnce) // a request may name too many for a goroutine each
	for i := range q.Groups {
		some.Go(func() error {
			a.Groups[i] = api.fetchOffsets(ctx, c, &q.Groups[i], q.RequireStable)
			return nil
		})
	}
	_ = some.Wait() // each group has its own error in the response
	return a
}

// failedOffsets returns an error for some partitions of a topic.
func failedOffsets(name string, id wire.UUID, partitions []int32, e int16) wire.OffsetFetchResponseOffsetFetchResponseTopics {
	t := wire.OffsetFetchResponseOffsetFetchResponseTopics{Name: name, TopicId: id}
	for _, index := range partitions {
		t.Partitions = append(t.Partitions, wire.OffsetFetchResponseOffsetFetchResponsePartitions{PartitionIndex: index, CommittedOffset: -1, CommittedLeaderEpoch: -1, Metadata: new(string), ErrorCode: e})
	}
	return t
}

// fetchOffsets returns the offsets of one group; stable is the request's require_stable.
func (api *groupAPIs) fetchOffsets(ctx context.Context, c *rpc.Call, q *wire.OffsetFetchRequestOffsetFetchRequestGroup, stable bool) wire.OffsetFetchResponseOffsetFetchResponseGroup {
	failed := wire.OffsetFetchResponseOffsetFetchResponseGroup{GroupId: q.GroupId}
	if !api.allowed(c, auth.Describe, auth.Group, q.GroupId) {
		failed.ErrorCode = int16(code.GroupAuthorizationFailed)
		return failed
	}
	image := api.feed.Image()
	byID := c.Header.Version >= 10
	ask := *q
	ask.Topics = nil
	var refused []wire.OffsetFetchResponseOffsetFetchResponseTopics
	restored := false
	for _, t := range q.Topics {
		var e code.Error
		m := image.Topic(t.Name)
		if byID {
			m = image.TopicByID(t.TopicId)
		}
		if m != nil {
			t.Name, t.TopicId = m.Name, m.ID
			restored = restored || !m.Origin.ID.IsZero()
		} else if byID {
			e = code.UnknownTopicId
		}
		if e == code.None && !api.allowed(c, auth.Describe, auth.Topic, t.Name) {
			e = code.TopicAuthorizationFailed
		}
		if e == code.None {
			ask.Topics = append(ask.Topics, t)
			continue
		}
		refused = append(refused, failedOffsets(t.Name, t.TopicId, t.PartitionIndexes, int16(e)))
	}
	if offset, _ := image.Offset(); restored { // the coordinator has to know that, or it would have no offsets for the topic
		if err := api.feed.Reached(ctx, offset); err != nil {
			failed.ErrorCode = int16(code.CoordinatorNotAvailable)
			return failed
		}
	}
	if q.Topics != nil && ask.Topics == nil {
		ask.Topics = []wire.OffsetFetchRequestOffsetFetchRequestTopics{} // not nil, which would mean all topics
	}
	body, err := api.groups.Call(ctx, q.GroupId, group.FetchOffsets(&ask, stable))
	if err != nil {
		failed.ErrorCode = int16(code.Of(err))
		return failed
	}
	done := *body.(*wire.OffsetFetchResponseOffsetFetchResponseGroup)
	if done.ErrorCode != 0 {
		return done
	}
	if q.Topics == nil { // all topics that the client may see
		done.Topics = slices.DeleteFunc(done.Topics, func(t wire.OffsetFetchResponseOffsetFetchResponseTopics) bool {
			return !api.sees(c, auth.Describe, auth.Topic, t.Name)
		})
		for i := range done.Topics {
			if m := image.Topic(done.Topics[i].Name); m != nil {
				done.Topics[i].TopicId = m.ID
			}
		}
	}
	done.Topics = append(done.Topics, refused...)
	return done
}

// offsetDelete deletes a group's offsets for topics that it is not subscribed to (KIP-496).
func (api *groupAPIs) offsetDelete(ctx context.Context, c *rpc.Call, q *wire.OffsetDeleteRequest, _ *rpc.Reply) wire.Message {
	a := &wire.OffsetDeleteResponse{}
	if !api.allowed(c, auth.Delete, auth.Group, q.GroupId) {
		a.ErrorCode = int16(code.GroupAuthorizationFailed)
		return a
	}
	image := api.feed.Image()
	ask := &wire.OffsetDeleteRequest{GroupId: q.GroupId}
	for _, t := range q.Topics {
		allowed, m := api.allowed(c, auth.Read, auth.Topic, t.Name), image.Topic(t.Name)
		r := wire.OffsetDeleteResponseOffsetDeleteResponseTopic{Name: t.Name}
		kept := t
		kept.Partitions = nil
		for _, p := range t.Partitions {
			e := code.None
			switch {
			case !allowed:
				e = code.TopicAuthorizationFailed
			case m == nil || p.PartitionIndex < 0 || int(p.PartitionIndex) >= len(m.Partitions):
				e = code.UnknownTopicOrPartition
			default:
				kept.Partitions = append(kept.Partitions, p)
				continue
			}
			r.Partitions = append(r.Partitions, wire.OffsetDeleteResponseOffsetDeleteResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: int16(e)})
		}
		if kept.Partitions != nil {
			ask.Topics = append(ask.Topics, kept)
		}
		if r.Partitions != nil {
			a.Topics = append(a.Topics, r)
		}
	}
	body, err := api.groups.Call(ctx, q.GroupId, group.DeleteOffsets(ask))
	if err != nil {
		return &wire.OffsetDeleteResponse{ErrorCode: int16(code.Of(err))}
	}
	done := body.(*wire.OffsetDeleteResponse)
	if done.ErrorCode != 0 {
		return done
	}
	for _, t := range done.Topics { // list the partitions of a topic together
		if i := slices.IndexFunc(a.Topics, func(r wire.OffsetDeleteResponseOffsetDeleteResponseTopic) bool { return r.Name == t.Name }); i >= 0 {
			a.Topics[i].Partitions = append(a.Topics[i].Partitions, t.Partitions...)
		} else {
			a.Topics = append(a.Topics, t)
		}
	}
	return a
}

func (api *groupAPIs) describeGroups(ctx context.Context, c *rpc.Call, q *wire.DescribeGroupsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Groups)) {
		return nil
	}
	a := &wire.DescribeGroupsResponse{Groups: make([]wire.DescribeGroupsResponseDescribedGroup, len(q.Groups))}
	for i, id := range q.Groups {
		d := &a.Groups[i]
		d.Default()
		d.GroupId = id
		if !api.allowed(c, auth.Describe, auth.Group, id) {
			d.ErrorCode = int16(code.GroupAuthorizationFailed)
			continue
		}
		if body, err := api.groups.Call(ctx, id, group.Describe(id, c.Header.Version)); err == nil {
			*d = *body.(*wire.DescribeGroupsResponseDescribedGroup)
		} else {
			d.ErrorCode = int16(code.Of(err))
		}
		if d.ErrorCode == 0 {
			d.AuthorizedOperations = api.operations(q.IncludeAuthorizedOperations, c, auth.Group, id)
		}
		if q.Tags != nil {
			d.Tags = api.ownFields(ctx, c, id, q.Tags)
		}
	}
	return a
}

func (api *groupAPIs) ownFields(ctx context.Context, c *rpc.Call, id string, asked *wire.Tags) *wire.Tags {
	answer := &wire.Tags{}
	for _, tag := range asked.Fields {
		var body any
		var err error
		switch tag.ID {
		case tagged.GroupHistory:
			body, err = api.groups.Call(ctx, id, group.History(id))
		case tagged.Unfinished:
			body = api.delivery.Survey(ctx, id, func(topic string) bool { return api.sees(c, auth.Describe, auth.Topic, topic) })
		}
		if body == nil || err != nil {
			continue
		}
		text, err := json.Marshal(body)
		if err != nil {
			panic(fmt.Sprintf("api: %T has no JSON: %v", body, err))
		}
		answer.Fields = append(answer.Fields, wire.Tag{ID: tag.ID, Data: text})
	}
	return answer
}

func (api *groupAPIs) listGroups(ctx context.Context, c *rpc.Call, q *wire.ListGroupsRequest, _ *rpc.Reply) wire.Message {
	if _, asked := q.Tags.Field(tagged.StuckGroups); asked && api.lag.surveyor != nil {
		return api.lag.report(ctx, c)
	}

	a := &wire.ListGroupsResponse{}
	bodies, err := api.groups.Each(ctx, group.List(q))
	if err != nil {
		a.ErrorCode = int16(code.Of(err))
		return a
	}
	all := api.sees(c, auth.Describe, auth.Cluster, auth.ClusterName)
	for _, body := range bodies {
		for _, g := range body.(*wire.ListGroupsResponse).Groups {
			if all || api.sees(c, auth.Describe, auth.Group, g.GroupId) {
				a.Groups = append(a.Groups, g)
			}
		}
	}
	return a
}

func (api *groupAPIs) deleteGroups(ctx context.Context, c *rpc.Call, q *wire.DeleteGroupsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.GroupsNames)) {
		return nil
	}
	a := &wire.DeleteGroupsResponse{}
	seen := make(map[string]bool, len(q.GroupsNames))
	for _, id := range q.GroupsNames {
		if seen[id] {
			continue
		}
		seen[id] = true
		r := wire.DeleteGroupsResponseDeletableGroupResult{GroupId: id}
		if !api.allowed(c, auth.Delete, auth.Group, id) {
			r.ErrorCode = int16(code.GroupAuthorizationFailed)
		} else if body, err := api.groups.Call(ctx, id, group.Delete(id)); err != nil {
			r.ErrorCode = int16(code.Of(err))
		} else {
			r = *body.(*wire.DeleteGroupsResponseDeletableGroupResult)
		}
		a.Results = append(a.Results, r)
	}
	return a
}

// Coordinator types.
const (
	groupCoordinator       = 0
	transactionCoordinator = 1
	shareCoordinator       = 2 // of a share group's state in one partition
)

// findCoordinator returns the coordinators of groups, transactions or the state of share groups. It creates the topic that keeps them if necessary.
func (api *groupAPIs) findCoordinator(ctx context.Context, c *rpc.Call, q *wire.FindCoordinatorRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.CoordinatorKeys)) || api.dismiss(c, r) {
		return nil
	}
	a := wire.NewFindCoordinatorResponse()
	keys := q.CoordinatorKeys
	if c.Header.Version < 4 {
		keys = []string{q.KeyField}
	}
	a.Coordinators = make([]wire.FindCoordinatorResponseCoordinator, 0, len(keys))
	name, partition := offsetsTopic, api.groups.PartitionFor
	switch q.KeyType {
	case transactionCoordinator:
		name, partition = transactionsTopic, api.transactions.PartitionFor
	case shareCoordinator:
		name, partition = coordinator.SharesTopic, api.shares.PartitionFor
	}
	topic := sync.OnceValues(func() (*metadata.Topic, error) { return api.router.Topic(ctx, name) })
	for _, key := range keys {
		var found coordinatorAddress
		err := api.mayFind(c, q.KeyType, key)
		if err == nil {
			found, err = api.coordinatorAt(c, partition(key), topic)
		}
		d := wire.FindCoordinatorResponseCoordinator{KeyField: key, NodeId: -1, Port: -1}
		if err != nil {
			d.ErrorCode, d.ErrorMessage = api.failure(err)
		} else {
			d.NodeId, d.Host, d.Port = found.id, found.host, found.port
		}
		a.Coordinators = append(a.Coordinators, d)
	}
	if c.Header.Version < 4 && len(a.Coordinators) == 1 {
		d := a.Coordinators[0]
		a.ErrorCode, a.ErrorMessage, a.NodeId, a.Host, a.Port = d.ErrorCode, d.ErrorMessage, d.NodeId, d.Host, d.Port
	}
	return a
}

// mayFind returns an error if there is no such coordinator, or the caller may not know it.
func (api *groupAPIs) mayFind(c *rpc.Call, keyType int8, key string) error {
	switch {
	case keyType == groupCoordinator:
		if !api.allowed(c, auth.Describe, auth.Group, key) {
			return code.GroupAuthorizationFailed
		}
	case keyType == transactionCoordinator:
		if !api.allowed(c, auth.Describe, auth.TransactionalID, key) {
			return code.TransactionalIdAuthorizationFailed
		}
	case keyType == shareCoordinator && c.Header.Version >= 6:
		if !api.allowed(c, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
			return code.ClusterAuthorizationFailed
		}
		if _, err := sharestate.ParseKey(key); err != nil {
			return code.Errorf(code.InvalidRequest, "%v", err)
		}
	default:
		return code.Errorf(code.InvalidRequest, "unknown coordinator type %d; use 0 for groups, 1 for transactions, and from version 6 on 2 for the state of share groups", keyType)
	}
	return nil
}

type coordinatorAddress struct {
	id int32
	endpoint
}

// coordinatorAt returns the broker that leads a partition of a coordinator's topic.
func (api *groupAPIs) coordinatorAt(c *rpc.Call, index int32, topic func() (*metadata.Topic, error)) (coordinatorAddress, error) {
	var none coordinatorAddress
	t, err := topic()
	if err != nil {
		return none, err
	}
	p := &t.Partitions[int(index)%len(t.Partitions)]
	e, ok := api.leaderEndpoint(p.Leader, c.Conn)
	if !ok || api.cutOff(c.Arrived) && api.leaders(api.feed.Image(), c).check(p) != code.None {
		return none, code.CoordinatorNotAvailable
	}
	return coordinatorAddress{p.Leader, e}, nil
}

// creationTimeout limits how long a client waits for the topics of its group to be created before it is told to ask again.
const creationTimeout = 5 * time.Second
