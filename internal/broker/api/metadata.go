package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/team"
)

// listenerErrorVersion is the first version of Metadata whose clients know LISTENER_NOT_FOUND.
const listenerErrorVersion = 6

// metadataAPI answers Metadata.
type metadataAPI struct {
	permissions
	failures
	endpoints
	settings
	controller *controllerClient
	clusterID  string
	growths    growthAPI
}

// metadata returns the brokers, and topics with their leaders. It creates requested topics that do not exist, if the
// configuration and the request allow that.
func (api *metadataAPI) metadata(ctx context.Context, c *rpc.Call, q *wire.MetadataRequest, r *rpc.Reply) wire.Message {
	if api.dismiss(c, r) {
		return nil
	}
	if c.Header.Version < 12 && slices.ContainsFunc(q.Topics, func(t wire.MetadataRequestMetadataRequestTopic) bool {
		return t.Name == nil || t.TopicId != wire.UUID{}
	}) {
		return refuseTopicIDs(q)
	}
	q.Topics = askedTopics(q.Topics)
	refused := api.autoCreate(ctx, c, q)
	image := api.feed.Image()
	leaders := api.leaders(image, c)
	a := &wire.MetadataResponse{}
	a.Default()
	a.ClusterId = &api.clusterID
	if history := image.Backup().History(); history != (points.History{}) {
		a.Tags = ownTag(tagged.Incarnation, history)
	}
	if question, asked := q.Tags.Field(tagged.Identity); asked {
		who := identityOf(c.Conn, image)
		who.Allowed = api.hasRights(c, question)

		tags := ownTag(tagged.Identity, who)
		if a.Tags != nil {
			tags.Fields = append(tags.Fields, a.Tags.Fields...) // in the order of their ids
		}
		a.Tags = tags
	}
	if query, asked := q.Tags.Field(tagged.Growth); asked {
		a.Tags = api.growths.describe(ctx, c, image, query, a.Tags)
	}

	var ids []int32
	api.reachable(image, c.Conn, false, func(broker *metadata.Broker, host string, port int32) {
		ids = append(ids, broker.ID)
		a.Brokers = append(a.Brokers, wire.MetadataResponseMetadataResponseBroker{NodeId: broker.ID, Host: host, Port: port, Rack: broker.Rack})
	})
	if len(ids) > 0 {
		a.ControllerId = api.controller.broker(ids)
	}
	a.ClusterAuthorizedOperations = api.operations(q.IncludeClusterAuthorizedOperations, c, auth.Cluster, auth.ClusterName)
	if q.Topics == nil || c.Header.Version == 0 && len(q.Topics) == 0 {
		for t := range image.Topics() {
			if api.sees(c, auth.Describe, auth.Topic, t.Name) {
				a.Topics = append(a.Topics, api.describeTopic(leaders, c, q, t))
			}
		}
		return a
	}
	for i := range q.Topics {
		a.Topics = append(a.Topics, api.metadataOf(leaders, c, q, &q.Topics[i], refused))
	}
	return a
}

// identityOf returns who a client is. With a token or a certificate, it cannot tell that by itself.
func identityOf(conn *rpc.Conn, image *metadata.Image) auth.Identity {
	subject := conn.Subject()
	who := auth.Identity{Principal: subject.String(), Groups: subject.Groups, Address: acl.AddressOf(conn.Remote)}
	who.Person = conn.Login.Person()
	for _, t := range team.Of(image, subject) {
		who.Teams = append(who.Teams, t.Name)
	}

	return who
}

// hasRights answers the question in tagged.Identity, up to its first right that is not valid.
func (p permissions) hasRights(c *rpc.Call, question []byte) (allowed []bool) {
	var rights [auth.MaxRights]auth.Right // an array drops what does not fit
	if json.Unmarshal(question, &rights) != nil {
		return nil
	}

	for _, r := range rights {
		switch {
		case r.Resource < auth.Topic, r.Resource > auth.UserResource, r.Operation < auth.Read, r.Operation > auth.TwoPhaseCommit:
			return allowed
		case r.Name == "":
			allowed = append(allowed, p.authorizer.AllowedSomewhere(c.Conn.Subject(), c.Conn.Remote, r.Operation, r.Resource))
		default:
			allowed = append(allowed, p.sees(c, r.Operation, r.Resource, r.Name))
		}
	}
	return allowed
}

// refuseTopicIDs responds to versions 10 and 11, which have topic ids in the format but do not support them.
func refuseTopicIDs(q *wire.MetadataRequest) *wire.MetadataResponse {
	a := &wire.MetadataResponse{}
	a.Default()
	for i := range q.Topics {
		t := wire.MetadataResponseMetadataResponseTopic{}
		t.Default()
		t.ErrorCode, t.TopicId = int16(code.InvalidRequest), q.Topics[i].TopicId
		if t.Name = q.Topics[i].Name; t.Name == nil {
			t.Name = new(string)
		}
		a.Topics = append(a.Topics, t)
	}
	return a
}

// askedTopics returns the topics of a request without duplicates. If it has any topic ids, names are ignored.
func askedTopics(topics []wire.MetadataRequestMetadataRequestTopic) []wire.MetadataRequestMetadataRequestTopic {
	byID := slices.ContainsFunc(topics, func(t wire.MetadataRequestMetadataRequestTopic) bool { return t.TopicId != wire.UUID{} })
	if len(topics) < 2 && !byID {
		return topics
	}
	type key struct {
		id   wire.UUID
		name string
	}
	seen := make(map[key]bool, len(topics))
	list := make([]wire.MetadataRequestMetadataRequestTopic, 0, len(topics))
	for _, t := range topics {
		k := key{id: t.TopicId}
		switch {
		case byID && t.TopicId == wire.UUID{}:
			continue
		case byID:
			t.Name = nil
		case t.Name != nil:
			k.name = *t.Name
		}
		if !seen[k] {
			seen[k] = true
			list = append(list, t)
		}
	}
	return list
}

// metadataOf describes one requested topic, by name or id. refused says why topics were not created.
func (api *metadataAPI) metadataOf(leaders *leaderView, c *rpc.Call, q *wire.MetadataRequest,
	asked *wire.MetadataRequestMetadataRequestTopic, refused map[string]code.Error) wire.MetadataResponseMetadataResponseTopic {
	fail := func(e code.Error) wire.MetadataResponseMetadataResponseTopic {
		t := wire.MetadataResponseMetadataResponseTopic{}
		t.Default()
		t.ErrorCode, t.Name, t.TopicId = int16(e), asked.Name, asked.TopicId
		if asked.Name != nil {
			t.IsInternal = isInternal(*asked.Name)
		}
		return t
	}
	if asked.Name == nil {
		switch t := leaders.image.TopicByID(asked.TopicId); {
		case asked.TopicId == wire.UUID{}:
			return fail(code.InvalidRequest)
		case t == nil:
			return fail(code.UnknownTopicId)
		case !api.allowed(c, auth.Describe, auth.Topic, t.Name): // a client that knows the id knows that the topic exists; its name stays secret
			return fail(code.TopicAuthorizationFailed)
		default:
			return api.describeTopic(leaders, c, q, t)
		}
	}
	name := *asked.Name
	switch t := leaders.image.Topic(name); {
	case name == copying.LossesTopic && !api.sees(c, auth.Describe, auth.Topic, name):
		return fail(code.TopicAuthorizationFailed) // every job looks for it unasked, so that is no entry for the audit log
	case !api.allowed(c, auth.Describe, auth.Topic, name):
		return fail(code.TopicAuthorizationFailed)
	case t != nil:
		return api.describeTopic(leaders, c, q, t)
	case refused[name] != code.None:
		return fail(refused[name])
	case controller.ValidateTopicName(name) != nil:
		return fail(code.InvalidTopicException)
	default:
		a := fail(code.UnknownTopicOrPartition)
		a.TopicAuthorizedOperations = api.operations(q.IncludeTopicAuthorizedOperations, c, auth.Topic, name)
		return a
	}
}

func (api *metadataAPI) describeTopic(leaders *leaderView, c *rpc.Call, q *wire.MetadataRequest, t *metadata.Topic) wire.MetadataResponseMetadataResponseTopic {
	if api.growths.engine.Watching() {
		api.growths.engine.Described(c, t)
	}

	a := wire.MetadataResponseMetadataResponseTopic{
		Name: &t.Name, TopicId: t.ID, IsInternal: isInternal(t.Name),
		TopicAuthorizedOperations: api.operations(q.IncludeTopicAuthorizedOperations, c, auth.Topic, t.Name),
		Partitions:                make([]wire.MetadataResponseMetadataResponsePartition, len(t.Partitions)),
	}
	for i := range t.Partitions {
		p := &t.Partitions[i]
		d := &a.Partitions[i]
		d.PartitionIndex, d.LeaderId, d.LeaderEpoch = int32(i), p.Leader, p.LeaderEpoch
		d.ReplicaNodes, d.IsrNodes, d.OfflineReplicas = p.Replicas, p.ISR, leaders.offline(p)
		if e := leaders.check(p); e != code.None {
			if c.Header.Version < listenerErrorVersion {
				e = code.LeaderNotAvailable
			}
			d.ErrorCode, d.LeaderId = int16(e), -1
		}
	}
	return a
}

// autoCreate creates requested topics that do not exist, and returns the errors of those that the client's rights or a
// team's limits forbid. The response that follows reports other failures.
func (api *metadataAPI) autoCreate(ctx context.Context, c *rpc.Call, q *wire.MetadataRequest) (refused map[string]code.Error) {
	if !q.AllowAutoTopicCreation || len(q.Topics) == 0 || api.cutOff(c.Arrived) { // it would wait for the controller in vain
		return nil
	}
	image := api.feed.Image()
	var names []string
	seen := make(map[string]bool)
	for i := range q.Topics {
		if n := q.Topics[i].Name; n != nil && image.Topic(*n) == nil && !seen[*n] && api.sees(c, auth.Describe, auth.Topic, *n) {
			seen[*n] = true
			names = append(names, *n)
		}
	}
	if len(names) == 0 || !api.keys.Bool(config.Broker, "auto.create.topics.enable", api.layers(image)) {
		return nil
	}
	all := api.sees(c, auth.Create, auth.Cluster, auth.ClusterName)
	create := &wire.CreateTopicsRequest{}
	create.Default()
	refused = map[string]code.Error{}
	for _, name := range names {
		if !all && !api.allowed(c, auth.Create, auth.Topic, name) {
			refused[name] = code.TopicAuthorizationFailed
		} else if controller.ValidateTopicName(name) == nil {
			create.Topics = append(create.Topics, coordinator.NewTopic(api.keys, api.static, image, name))
		}
	}
	if len(create.Topics) == 0 {
		return refused
	}
	response, err := api.controller.ask(ctx, c, create)
	if err != nil {
		api.log.Warn("topics could not be auto-created", "event", "auto_create_failed", "topics", names, "error", err)
		return refused
	}
	for _, t := range response.(*wire.CreateTopicsResponse).Topics {
		e := code.Error(t.ErrorCode)
		if e == code.PolicyViolation { // the limit of a team or of the nodes' memory, so waiting would not help
			refused[t.Name] = e
		}
		if e != code.None && e != code.TopicAlreadyExists && e != code.ThrottlingQuotaExceeded {
			reason := ""
			if t.ErrorMessage != nil {
				reason = *t.ErrorMessage
			}
			api.log.Warn("topic could not be auto-created", "event", "auto_create_failed", "topic", t.Name, "error", e, "reason", reason)
		}
	}
	return refused
}
