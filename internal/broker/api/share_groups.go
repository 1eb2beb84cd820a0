package api

import (
	"context"
	"encoding/json"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// shareGroupAPIs serves the APIs about share groups: their members, and where they are in each partition.
type shareGroupAPIs struct {
	*groupAPIs
	replicas *replica.Set
	// send makes a request to another broker.
	send func(ctx context.Context, node int32, q wire.Message) (wire.Message, error)
}

// maxMemberID is how long a member id may be, which newer clients choose themselves.
const maxMemberID = 36

// shareGroupHeartbeat keeps a member in its share group and tells it its partitions.
func (api *shareGroupAPIs) shareGroupHeartbeat(c *rpc.Call, q *wire.ShareGroupHeartbeatRequest, r *rpc.Reply) wire.Message {
	fail := func(err error) wire.Message {
		a := wire.NewShareGroupHeartbeatResponse()
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	if err := turnedOn(api.feed.Image(), "share", metadata.ShareFeature); err != nil {
		return fail(err)
	}
	switch {
	case !api.allowed(c, auth.Read, auth.Group, q.GroupId):
		return fail(code.GroupAuthorizationFailed)
	case len(q.MemberId) > maxMemberID:
		return fail(code.Errorf(code.InvalidRequest, "Invalid member id in the request."))
	case slices.ContainsFunc(q.SubscribedTopicNames, func(name string) bool { return !api.allowed(c, auth.Describe, auth.Topic, name) }):
		return fail(code.TopicAuthorizationFailed)
	}
	c.Conn.Did.Member(q.GroupId)
	return api.decideGroup(c, r, q.GroupId, group.ShareHeartbeat(q, client(c)), func(e code.Error) wire.Message { return fail(e) })
}

func (api *shareGroupAPIs) shareGroupDescribe(ctx context.Context, c *rpc.Call, q *wire.ShareGroupDescribeRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.GroupIds)) {
		return nil
	}
	if _, asked := q.Tags.Field(tagged.Heartbeats); asked && len(q.GroupIds) == 1 && api.isNode(c) {
		return api.heartbeats(ctx, q.GroupIds[0])
	}
	a := &wire.ShareGroupDescribeResponse{Groups: make([]wire.ShareGroupDescribeResponseDescribedGroup, len(q.GroupIds))}
	for i, id := range q.GroupIds {
		d := &a.Groups[i]
		if err := api.describeShareGroup(ctx, c, id, d); err != nil {
			*d = wire.ShareGroupDescribeResponseDescribedGroup{}
			d.Default()
			d.GroupId = id
			d.ErrorCode, d.ErrorMessage = api.failure(err)
		} else if d.ErrorCode == 0 {
			d.AuthorizedOperations = api.operations(q.IncludeAuthorizedOperations, c, auth.Group, id)
		}
	}
	return a
}

// heartbeats tells the leader of a queue's partition how long its workers have been silent. Without the field, the leader
// asks again.
func (api *shareGroupAPIs) heartbeats(ctx context.Context, id string) wire.Message {
	a := &wire.ShareGroupDescribeResponse{}
	if heartbeats, err := api.groups.Heartbeats(ctx, id); err == nil {
		encoded, _ := json.Marshal(heartbeats) // it has only numbers and strings
		a.Tags = wire.OneTag(tagged.Heartbeats, encoded)
	}

	return a
}

func (api *shareGroupAPIs) describeShareGroup(ctx context.Context, c *rpc.Call, id string, d *wire.ShareGroupDescribeResponseDescribedGroup) error {
	if id == "" {
		return code.InvalidGroupId
	}
	if !api.allowed(c, auth.Describe, auth.Group, id) {
		return code.GroupAuthorizationFailed
	}
	reply, err := api.groups.Call(ctx, id, group.DescribeShare(id))
	if err != nil {
		return err
	}
	*d = *reply.(*wire.ShareGroupDescribeResponseDescribedGroup)
	for _, m := range d.Members {
		for _, t := range m.Assignment.TopicPartitions {
			if !api.allowed(c, auth.Describe, auth.Topic, t.TopicName) {
				return code.Errorf(code.TopicAuthorizationFailed, "The group has described topic(s) that the client is not authorized to describe.")
			}
		}
	}
	return nil
}

// describeShareGroupOffsets tells where share groups are, and how many records they still have to process (KIP-1226).
func (api *shareGroupAPIs) describeShareGroupOffsets(ctx context.Context, c *rpc.Call, q *wire.DescribeShareGroupOffsetsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Groups)) {
		return nil
	}
	a := &wire.DescribeShareGroupOffsetsResponse{}
	for i := range q.Groups {
		g := wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponseGroup{GroupId: q.Groups[i].GroupId}
		if err := api.shareOffsets(ctx, c, &q.Groups[i], &g); err != nil {
			g.ErrorCode, g.ErrorMessage = api.failure(err)
		}
		a.Groups = append(a.Groups, g)
	}
	return a
}

func (api *shareGroupAPIs) shareOffsets(ctx context.Context, c *rpc.Call, q *wire.DescribeShareGroupOffsetsRequestDescribeShareGroupOffsetsRequestGroup, g *wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponseGroup) error {
	if !api.allowed(c, auth.Describe, auth.Group, q.GroupId) {
		return code.GroupAuthorizationFailed
	}
	image := api.feed.Image()
	ask := wire.NewReadShareGroupStateSummaryRequest()
	ask.GroupId = q.GroupId
	add := func(topic *metadata.Topic, partitions []int32) {
		d := wire.ReadShareGroupStateSummaryRequestReadStateSummaryData{TopicId: topic.ID}
		for _, index := range partitions {
			d.Partitions = append(d.Partitions, wire.ReadShareGroupStateSummaryRequestPartitionData{Partition: index})
		}
		ask.Topics = append(ask.Topics, d)
	}
	if q.Topics == nil { // all that the group has state for
		reply, err := api.groups.Call(ctx, q.GroupId, group.SharedTopics(q.GroupId))
		if err != nil {
			return err
		}
		for _, t := range reply.([]group.ShareTopic) {
			if topic := image.TopicByID(t.ID); topic != nil && api.sees(c, auth.Describe, auth.Topic, topic.Name) {
				add(topic, t.Partitions)
			}
		}
	}
	for _, t := range q.Topics {
		allowed := api.allowed(c, auth.Describe, auth.Topic, t.TopicName)
		if topic := image.Topic(t.TopicName); topic != nil && allowed {
			add(topic, t.Partitions)
			continue
		}
		d := wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponseTopic{TopicName: t.TopicName}
		for _, index := range t.Partitions {
			p := wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponsePartition{PartitionIndex: index, StartOffset: -1, Lag: -1}
			if !allowed {
				p.ErrorCode = int16(code.TopicAuthorizationFailed)
			}
			d.Partitions = append(d.Partitions, p)
		}
		g.Topics = append(g.Topics, d)
	}
	if len(ask.Topics) == 0 {
		return nil
	}
	ends := api.endOffsets(ctx, image, ask)
	for _, t := range api.router.ShareState(ctx, ask).(*wire.ReadShareGroupStateSummaryResponse).Results {
		d := wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponseTopic{TopicName: image.TopicByID(t.TopicId).Name, TopicId: t.TopicId}
		for _, s := range t.Partitions {
			p := wire.DescribeShareGroupOffsetsResponseDescribeShareGroupOffsetsResponsePartition{PartitionIndex: s.Partition, StartOffset: -1, Lag: -1}
			if s.ErrorCode == 0 {
				p.StartOffset, p.LeaderEpoch = s.StartOffset, s.LeaderEpoch
			}
			if p.StartOffset >= 0 && s.DeliveryCompleteCount >= 0 {
				if end, ok := ends[t.TopicId][s.Partition]; ok {
					p.Lag = end - s.StartOffset - int64(s.DeliveryCompleteCount)
				}
			}
			d.Partitions = append(d.Partitions, p)
		}
		g.Topics = append(g.Topics, d)
	}
	return nil
}

// endOffsets asks the leaders of partitions for their ends: the high watermarks. Those that do not answer are missing.
func (api *shareGroupAPIs) endOffsets(ctx context.Context, image *metadata.Image, of *wire.ReadShareGroupStateSummaryRequest) map[wire.UUID]map[int32]int64 {
	ends := make(map[wire.UUID]map[int32]int64)
	elsewhere := make(map[int32]*wire.ListOffsetsRequest) // by leader
	for _, t := range of.Topics {
		topic := image.TopicByID(t.TopicId)
		ends[topic.ID] = make(map[int32]int64)
		for _, p := range t.Partitions {
			if p.Partition < 0 || int(p.Partition) >= len(topic.Partitions) {
				continue
			}
			leader := topic.Partitions[p.Partition].Leader
			if leader == api.nodeID {
				if led, err := api.replicas.Partition(topic.Name, p.Partition); err == nil && led.CaughtUp() {
					ends[topic.ID][p.Partition] = led.HighWatermark()
				}
				continue
			}
			q := elsewhere[leader]
			if q == nil {
				q = wire.NewListOffsetsRequest()
				q.ReplicaId, elsewhere[leader] = -1, q
			}
			if n := len(q.Topics); n == 0 || q.Topics[n-1].Name != topic.Name {
				q.Topics = append(q.Topics, wire.ListOffsetsRequestListOffsetsTopic{Name: topic.Name})
			}
			last := &q.Topics[len(q.Topics)-1]
			last.Partitions = append(last.Partitions, wire.ListOffsetsRequestListOffsetsPartition{PartitionIndex: p.Partition, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
	}
	answers := make(chan *wire.ListOffsetsResponse, len(elsewhere))
	var some errgroup.Group
	for leader, q := range elsewhere {
		some.Go(func() error {
			if leader >= 0 {
				if response, err := api.send(ctx, leader, q); err == nil {
					answers <- response.(*wire.ListOffsetsResponse)
				}
			}
			return nil
		})
	}
	_ = some.Wait() // a leader that is down is missing
	close(answers)
	for a := range answers {
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				if topic := image.Topic(t.Name); topic != nil && p.ErrorCode == 0 {
					ends[topic.ID][p.PartitionIndex] = p.Offset
				}
			}
		}
	}
	return ends
}

// alterShareGroupOffsets moves an empty share group to other offsets.
func (api *shareGroupAPIs) alterShareGroupOffsets(ctx context.Context, c *rpc.Call, q *wire.AlterShareGroupOffsetsRequest, _ *rpc.Reply) wire.Message {
	a := wire.NewAlterShareGroupOffsetsResponse()
	if err := turnedOn(api.feed.Image(), "share", metadata.ShareFeature); err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		a.ErrorCode = int16(code.GroupAuthorizationFailed)
		return a
	}
	ask := &wire.AlterShareGroupOffsetsRequest{GroupId: q.GroupId}
	var refused []wire.AlterShareGroupOffsetsResponseAlterShareGroupOffsetsResponseTopic
	for _, t := range q.Topics {
		if api.allowed(c, auth.Read, auth.Topic, t.TopicName) {
			ask.Topics = append(ask.Topics, t)
			continue
		}
		d := wire.AlterShareGroupOffsetsResponseAlterShareGroupOffsetsResponseTopic{TopicName: t.TopicName}
		for _, p := range t.Partitions {
			d.Partitions = append(d.Partitions, wire.AlterShareGroupOffsetsResponseAlterShareGroupOffsetsResponsePartition{PartitionIndex: p.PartitionIndex, ErrorCode: int16(code.TopicAuthorizationFailed)})
		}
		refused = append(refused, d)
	}
	reply, err := api.groups.Call(ctx, q.GroupId, group.AlterShareOffsets(ask))
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a = reply.(*wire.AlterShareGroupOffsetsResponse)
	if a.ErrorCode == 0 {
		a.Responses = append(a.Responses, refused...)
	}
	return a
}

// deleteShareGroupOffsets makes an empty share group forget topics.
func (api *shareGroupAPIs) deleteShareGroupOffsets(ctx context.Context, c *rpc.Call, q *wire.DeleteShareGroupOffsetsRequest, _ *rpc.Reply) wire.Message {
	a := wire.NewDeleteShareGroupOffsetsResponse()
	if !api.allowed(c, auth.Delete, auth.Group, q.GroupId) {
		a.ErrorCode = int16(code.GroupAuthorizationFailed)
		return a
	}
	ask := &wire.DeleteShareGroupOffsetsRequest{GroupId: q.GroupId}
	var refused []wire.DeleteShareGroupOffsetsResponseDeleteShareGroupOffsetsResponseTopic
	for _, t := range q.Topics {
		if api.allowed(c, auth.Read, auth.Topic, t.TopicName) {
			ask.Topics = append(ask.Topics, t)
		} else {
			refused = append(refused, wire.DeleteShareGroupOffsetsResponseDeleteShareGroupOffsetsResponseTopic{TopicName: t.TopicName, ErrorCode: int16(code.TopicAuthorizationFailed)})
		}
	}
	reply, err := api.groups.Call(ctx, q.GroupId, group.DeleteShareOffsets(ask))
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	a = reply.(*wire.DeleteShareGroupOffsetsResponse)
	if a.ErrorCode == 0 {
		a.Responses = append(a.Responses, refused...)
	}
	return a
}
