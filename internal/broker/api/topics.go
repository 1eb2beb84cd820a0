package api

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Internal topics, which hold the state of coordinators.
const (
	offsetsTopic      = "__consumer_offsets"
	transactionsTopic = "__transaction_state"
	sharesTopic       = coordinator.SharesTopic
)

// isInternal reports whether a topic is internal.
func isInternal(name string) bool {
	return name == offsetsTopic || name == transactionsTopic || name == sharesTopic
}

// topicAPIs serves the APIs about topics: their creation, deletion, partitions and leaders.
type topicAPIs struct {
	growths growthAPI
	permissions
	failures
	endpoints
	settings
	feed       Feed
	controller *controllerClient
	balancer   func(context.Context) *balancing.Status
	store      *storeAPI
}

// createTopics creates topics.
func (api *topicAPIs) createTopics(ctx context.Context, c *rpc.Call, q *wire.CreateTopicsRequest, _ *rpc.Reply) wire.Message {
	q.Topics = slices.Clone(q.Topics)
	all := api.sees(c, auth.Create, auth.Cluster, auth.ClusterName)
	a := &wire.CreateTopicsResponse{}
	q.Topics = slices.DeleteFunc(q.Topics, func(t wire.CreateTopicsRequestCreatableTopic) bool {
		var err error
		switch {
		case !all && !api.allowed(c, auth.Create, auth.Topic, t.Name):
			err = code.Errorf(code.TopicAuthorizationFailed, "not allowed to create topic %s", t.Name)
		case t.Name == "__cluster_metadata":
			err = code.Errorf(code.InvalidRequest, "topic %s holds the cluster's metadata and cannot be created", t.Name)
		default:
			if err = cmp.Or(api.restorable(c, &t), api.mayWriteToTarget(c, &t)); err == nil {
				return false
			}
		}
		r := wire.CreateTopicsResponseCreatableTopicResult{Name: t.Name}
		r.Default()
		r.Name = t.Name
		r.ErrorCode, r.ErrorMessage = api.failure(err)
		a.Topics = append(a.Topics, r)
		return true
	})
	for i := range q.Topics {
		api.ownDelayTopic(c, &q.Topics[i])
	}

	response, err := api.controller.ask(ctx, c, q)
	if err != nil {
		for i := range q.Topics {
			r := wire.CreateTopicsResponseCreatableTopicResult{}
			r.Default()
			r.Name = q.Topics[i].Name
			r.ErrorCode, r.ErrorMessage = api.failure(err)
			a.Topics = append(a.Topics, r)
		}
		return a
	}
	done := response.(*wire.CreateTopicsResponse)
	for i := range done.Topics {
		t := &done.Topics[i]
		if t.ErrorCode == 0 && !api.sees(c, auth.DescribeConfigs, auth.Topic, t.Name) {
			t.Configs, t.NumPartitions, t.ReplicationFactor = []wire.CreateTopicsResponseCreatableTopicConfigs{}, -1, -1
			t.TopicConfigErrorCode = int16(code.TopicAuthorizationFailed)
		}
	}
	a.Topics, a.ThrottleTimeMs = append(a.Topics, done.Topics...), done.ThrottleTimeMs
	return a
}

// mayWriteToTarget returns an error if the client asks for a delay topic, and may not write to its target: the scheduler would do
// that on its behalf.
func (api *topicAPIs) mayWriteToTarget(c *rpc.Call, t *wire.CreateTopicsRequestCreatableTopic) error {
	for _, k := range t.Configs {
		if k.Name != delay.KeyTarget || k.Value == nil {
			continue
		}
		if target := strings.TrimSpace(*k.Value); target != "" && !api.allowed(c, auth.Write, auth.Topic, target) {
			return code.Errorf(code.TopicAuthorizationFailed,
				"not allowed to write to topic %s, and so not to create a delay topic for it", target)
		}
	}
	return nil
}

// mayRestoreFromStore returns an error if a topic's key reads or deletes the objects of another cluster, and the client is
// no administrator. The rights to that cluster's topics are unknown here.
func (p permissions) mayRestoreFromStore(c *rpc.Call, key string, value *string) error {
	restores := key == tiering.KeyRestoreFrom && value != nil && *value != ""
	takesOver := key == tiering.KeyTakeOver && value != nil && tiering.IsTrue(*value)
	if (restores || takesOver) && !p.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		return code.Errorf(code.ClusterAuthorizationFailed, "not allowed to alter the cluster, and so not to set %s", key)
	}
	return nil
}

// restorable returns an error if the client asks for a deleted topic that it may not restore: only those may who could have deleted it. Under
// another name, other permissions apply to its records, so the client must be allowed to read them already.
func (api *topicAPIs) restorable(c *rpc.Call, t *wire.CreateTopicsRequestCreatableTopic) error {
	for _, k := range t.Configs {
		if err := api.mayRestoreFromStore(c, k.Name, k.Value); err != nil {
			return err
		}
	}

	from, ok := controller.Restores(t)
	name, _, _ := strings.Cut(from, "/")
	switch {
	case !ok:
		return nil
	case !api.sees(c, auth.Delete, auth.Cluster, auth.ClusterName) && !api.allowed(c, auth.Delete, auth.Topic, name):
		return code.Errorf(code.TopicAuthorizationFailed, "not allowed to delete topic %s, and so not to restore it", from)
	case t.Name != name && !api.allowed(c, auth.Read, auth.Topic, name):
		return code.Errorf(code.TopicAuthorizationFailed, "not allowed to read topic %s, and so not to restore it under another name", from)
	}
	return nil
}

// deleteTopics deletes topics by name or id.
func (api *topicAPIs) deleteTopics(ctx context.Context, c *rpc.Call, q *wire.DeleteTopicsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Topics)+len(q.TopicNames)) {
		return nil
	}
	states := q.Topics
	if c.Header.Version < 6 {
		for _, name := range q.TopicNames {
			states = append(states, wire.DeleteTopicsRequestDeleteTopicState{Name: &name})
		}
	}
	image := api.feed.Image()
	all := api.sees(c, auth.Delete, auth.Cluster, auth.ClusterName)
	a := &wire.DeleteTopicsResponse{}
	ask := &wire.DeleteTopicsRequest{TimeoutMs: q.TimeoutMs, Tags: q.Tags}
	ask.Topics = slices.Grow(ask.Topics, len(states))
	for _, s := range states {
		r := wire.DeleteTopicsResponseDeletableTopicResult{Name: s.Name, TopicId: s.TopicId}
		if err := api.deletable(image, c, &s, controller.ForGood(q), &r); err != nil && !all {
			r.ErrorCode, r.ErrorMessage = api.failure(err)
			a.Responses = append(a.Responses, r)
			continue
		}
		if ask.Topics = append(ask.Topics, s); c.Header.Version < 6 {
			ask.TopicNames = append(ask.TopicNames, *s.Name)
		}
	}
	if len(ask.Topics) == 0 {
		return a
	}
	response, err := api.controller.ask(ctx, c, ask)
	if err != nil {
		for _, s := range ask.Topics {
			r := wire.DeleteTopicsResponseDeletableTopicResult{Name: s.Name, TopicId: s.TopicId}
			r.ErrorCode, r.ErrorMessage = api.failure(err)
			a.Responses = append(a.Responses, r)
		}
		return a
	}
	done := response.(*wire.DeleteTopicsResponse)
	done.Responses = slices.Insert(done.Responses, 0, a.Responses...)
	return done
}

// deletable returns an error if the client may not delete the topic. The controller reports all other errors. A client that
// may describe the topic learns the name that belongs to an id.
func (api *topicAPIs) deletable(image *metadata.Image, c *rpc.Call, s *wire.DeleteTopicsRequestDeleteTopicState, forGood bool, r *wire.DeleteTopicsResponseDeletableTopicResult) error {
	var name string
	if s.Name != nil {
		name = *s.Name
	} else if t := image.TopicByID(s.TopicId); t != nil {
		name = t.Name
		if !api.allowed(c, auth.Describe, auth.Topic, name) {
			return code.TopicAuthorizationFailed
		}
		r.Name = &t.Name
	} else if d := image.DeletedTopic(s.TopicId); d != nil && forGood {
		name = d.Name
	} else if forGood { // the controller may know it already
		return code.UnknownTopicId
	} else {
		return nil
	}
	if !api.allowed(c, auth.Delete, auth.Topic, name) {
		return code.TopicAuthorizationFailed
	}
	return nil
}

// createPartitions adds partitions to topics.
func (api *topicAPIs) createPartitions(ctx context.Context, c *rpc.Call, q *wire.CreatePartitionsRequest, _ *rpc.Reply) wire.Message {
	a := &wire.CreatePartitionsResponse{}
	fail := func(name string, err error) {
		r := wire.CreatePartitionsResponseCreatePartitionsTopicResult{Name: name}
		r.ErrorCode, r.ErrorMessage = api.failure(err)
		a.Results = append(a.Results, r)
	}
	ask := &wire.CreatePartitionsRequest{TimeoutMs: q.TimeoutMs, ValidateOnly: q.ValidateOnly}
	action := controller.GrowthAction(q)
	if action != "" { // no other field is passed on, because only brokers may send tagged.GrowthStep
		ask.Tags = wire.OneTag(tagged.Growth, []byte(action))
	}
	for _, t := range q.Topics {
		if !api.allowed(c, auth.Alter, auth.Topic, t.Name) {
			fail(t.Name, code.TopicAuthorizationFailed)
			continue
		}
		if err := api.growths.checkQueue(ctx, api.feed.Image(), t.Name, t.Count, action); err != nil {
			fail(t.Name, err)
			continue
		}
		ask.Topics = append(ask.Topics, t)
	}
	if len(ask.Topics) == 0 {
		return a
	}
	response, err := api.controller.ask(ctx, c, ask)
	if err != nil {
		for _, t := range ask.Topics {
			fail(t.Name, err)
		}
		return a
	}
	done := response.(*wire.CreatePartitionsResponse)
	a.Results, a.ThrottleTimeMs = append(a.Results, done.Results...), done.ThrottleTimeMs
	return a
}

// electLeaders elects preferred leaders, or unclean ones for partitions without a leader (KIP-460).
func (api *topicAPIs) electLeaders(ctx context.Context, c *rpc.Call, q *wire.ElectLeadersRequest, _ *rpc.Reply) wire.Message {
	a := &wire.ElectLeadersResponse{}
	if !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		for _, t := range q.TopicPartitions {
			r := wire.ElectLeadersResponseReplicaElectionResult{Topic: t.Topic}
			for _, index := range t.Partitions {
				r.PartitionResult = append(r.PartitionResult, wire.ElectLeadersResponsePartitionResult{PartitionId: index, ErrorCode: a.ErrorCode})
			}
			a.ReplicaElectionResults = append(a.ReplicaElectionResults, r)
		}
		return a
	}
	response, err := api.controller.ask(ctx, c, q)
	if err != nil {
		a.ErrorCode, _ = api.failure(err)
		return a
	}
	return response.(*wire.ElectLeadersResponse)
}

// listPartitionReassignments lists partitions whose replicas are being reassigned (KIP-455), and describes the balancer or
// tiered storage if the request asks for that.
func (api *topicAPIs) listPartitionReassignments(
	ctx context.Context, c *rpc.Call, q *wire.ListPartitionReassignmentsRequest, _ *rpc.Reply,
) wire.Message {
	a := &wire.ListPartitionReassignmentsResponse{}
	if !api.allowed(c, auth.Describe, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}
	if query, asked := q.Tags.Field(tagged.Store); asked {
		return api.store.report(ctx, api.feed.Image(), query)
	}
	if query, asked := q.Tags.Field(tagged.Points); asked {
		return api.store.describePoints(ctx, query, q.TimeoutMs)
	}
	if _, asked := q.Tags.Field(tagged.Balancer); asked && api.balancer != nil {
		a.Tags = ownTag(tagged.Balancer, api.balancer(ctx))
	}
	one := func(t *metadata.Topic, wanted func(int32) bool) {
		var list []wire.ListPartitionReassignmentsResponseOngoingPartitionReassignment
		for i := range t.Partitions {
			p := &t.Partitions[i]
			if (len(p.Adding) > 0 || len(p.Removing) > 0) && wanted(int32(i)) {
				list = append(list, wire.ListPartitionReassignmentsResponseOngoingPartitionReassignment{PartitionIndex: int32(i), Replicas: p.Replicas, AddingReplicas: p.Adding, RemovingReplicas: p.Removing})
			}
		}
		if list != nil {
			a.Topics = append(a.Topics, wire.ListPartitionReassignmentsResponseOngoingTopicReassignment{Name: t.Name, Partitions: list})
		}
	}
	image := api.feed.Image()
	if q.Topics == nil {
		for t := range image.Topics() {
			one(t, func(int32) bool { return true })
		}
		return a
	}
	for _, asked := range q.Topics {
		if t := image.Topic(asked.Name); t != nil {
			one(t, func(i int32) bool { return slices.Contains(asked.PartitionIndexes, i) })
		}
	}
	return a
}

// describeTopicPartitions describes topics page by page, sorted by name (KIP-966).
func (api *topicAPIs) describeTopicPartitions(c *rpc.Call, q *wire.DescribeTopicPartitionsRequest, _ *rpc.Reply) wire.Message {
	return api.topicPage(api.feed.Image(), c, q)
}

// topicPage returns one page, with the number of partitions that the request and the broker allow, and a cursor to the next.
func (api *topicAPIs) topicPage(image *metadata.Image, c *rpc.Call, q *wire.DescribeTopicPartitionsRequest) *wire.DescribeTopicPartitionsResponse {
	leaders := api.leaders(image, c)
	a := &wire.DescribeTopicPartitionsResponse{}
	room := max(1, min(int(q.ResponsePartitionLimit), int(api.int("max.request.partition.size.limit"))))
	names := make([]string, 0, len(q.Topics))
	for _, t := range q.Topics {
		names = append(names, strings.Clone(t.Name))
	}
	all := len(q.Topics) == 0
	if all {
		for t := range image.Topics() {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	first := int32(0)
	if q.Cursor != nil {
		if q.Cursor.PartitionIndex < 0 || !all && !slices.Contains(names, q.Cursor.TopicName) {
			for _, name := range names {
				d := failedDescription(name, code.InvalidRequest)
				d.IsInternal = false
				a.Topics = append(a.Topics, d)
			}
			return a
		}
		names = slices.DeleteFunc(names, func(n string) bool { return n < q.Cursor.TopicName })
		if len(names) > 0 && names[0] == q.Cursor.TopicName {
			first = q.Cursor.PartitionIndex
		}
	}
	for _, name := range names {
		if room == 0 {
			a.NextCursor = &wire.DescribeTopicPartitionsResponseCursor{TopicName: name}
			return a
		}
		t := image.Topic(name)
		if !api.allowed(c, auth.Describe, auth.Topic, name) {
			if !all {
				a.Topics = append(a.Topics, failedDescription(name, code.TopicAuthorizationFailed))
			}
			first = 0
			continue
		}
		if t == nil {
			if !all {
				d := failedDescription(name, code.UnknownTopicOrPartition)
				if controller.ValidateTopicName(name) != nil {
					d.ErrorCode = int16(code.InvalidTopicException)
				}
				d.TopicAuthorizedOperations = api.operations(true, c, auth.Topic, name)
				a.Topics = append(a.Topics, d)
			}
			first = 0
			continue
		}
		n := max(0, min(len(t.Partitions)-int(first), room))
		a.Topics = append(a.Topics, api.describePage(leaders, c, t, int(first), n))
		room -= n
		if int(first)+n < len(t.Partitions) {
			a.NextCursor = &wire.DescribeTopicPartitionsResponseCursor{TopicName: name, PartitionIndex: first + int32(n)}
			return a
		}
		first = 0
	}
	return a
}

func failedDescription(name string, e code.Error) wire.DescribeTopicPartitionsResponseDescribeTopicPartitionsResponseTopic {
	d := wire.DescribeTopicPartitionsResponseDescribeTopicPartitionsResponseTopic{}
	d.Default()
	d.Name, d.ErrorCode, d.IsInternal = &name, int16(e), isInternal(name)
	return d
}

func (api *topicAPIs) describePage(leaders *leaderView, c *rpc.Call, t *metadata.Topic, first, n int) wire.DescribeTopicPartitionsResponseDescribeTopicPartitionsResponseTopic {
	d := wire.DescribeTopicPartitionsResponseDescribeTopicPartitionsResponseTopic{
		Name: &t.Name, TopicId: t.ID, IsInternal: isInternal(t.Name), TopicAuthorizedOperations: api.operations(true, c, auth.Topic, t.Name),
	}
	for i := first; i < first+n; i++ {
		p := &t.Partitions[i]
		r := wire.DescribeTopicPartitionsResponseDescribeTopicPartitionsResponsePartition{
			PartitionIndex: int32(i), LeaderId: p.Leader, LeaderEpoch: p.LeaderEpoch, ReplicaNodes: p.Replicas, IsrNodes: p.ISR,
			EligibleLeaderReplicas: orEmpty(p.ELR), LastKnownElr: orEmpty(p.LastKnownELR), OfflineReplicas: leaders.offline(p),
		}
		if leaders.check(p) != code.None {
			r.ErrorCode, r.LeaderId = int16(code.LeaderNotAvailable), -1
		}
		d.Partitions = append(d.Partitions, r)
	}
	return d
}

// orEmpty returns list, or an empty list instead of nil.
func orEmpty(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}

// brokerName returns the name of a broker's configuration resource.
func brokerName(id int32) string { return strconv.Itoa(int(id)) }

// configKeysOfTopics returns the configuration keys of the topic APIs.
func configKeysOfTopics() []config.Key {
	return []config.Key{
		{Name: "auto.create.topics.enable", Scope: config.Broker, Kind: config.Boolean, Default: "true",
			Doc: "Whether a topic is created when a client asks for its metadata, unless the client does not allow that."},
		{Name: "max.request.partition.size.limit", Scope: config.Broker, Kind: config.Int, Default: "2000", Check: config.AtLeast(1),
			Doc: "The maximum number of partitions in a DescribeTopicPartitions response."},
	}
}
