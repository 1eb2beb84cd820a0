package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/group/streams"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// streamsGroupHeartbeat serves a member of a streams group (KIP-1071). It also creates the internal topics that the
// application needs.
func (api *groupAPIs) streamsGroupHeartbeat(ctx context.Context, c *rpc.Call, q *wire.StreamsGroupHeartbeatRequest, _ *rpc.Reply) wire.Message {
	fail := func(err error) wire.Message {
		a := wire.NewStreamsGroupHeartbeatResponse()
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	if err := api.serves("streams", metadata.StreamsFeature); err != nil {
		return fail(err)
	}
	if !api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		return fail(code.GroupAuthorizationFailed)
	}
	if err := api.checkTopology(c, q.Topology); err != nil {
		return fail(err)
	}
	c.Conn.Did.Member(q.GroupId)
	body, err := api.groups.Call(ctx, q.GroupId, group.HeartbeatStreams(q, c.Header.Version, client(c)))
	if err != nil {
		return fail(err)
	}
	done := body.(*group.StreamsHeartbeat)
	if len(done.Create) > 0 {
		if problem := api.createInternalTopics(ctx, c, done.Create); problem != "" {
			s := done.Response.Status
			i := slices.IndexFunc(s, func(s wire.StreamsGroupHeartbeatResponseStatus) bool {
				return s.StatusCode == int8(streams.MissingInternalTopics)
			})
			s[i].StatusDetail += "; " + problem
		}
	}
	return done.Response
}

// checkTopology returns an error if a topology uses topics that an application may not use.
func (api *groupAPIs) checkTopology(c *rpc.Call, t *wire.StreamsGroupHeartbeatRequestTopology) error {
	if t == nil {
		return nil
	}
	var prohibited, wrong, hidden []string
	check := func(name string) {
		switch {
		case name == offsetsTopic || name == transactionsTopic:
			prohibited = append(prohibited, name)
		case controller.ValidateTopicName(name) != nil:
			wrong = append(wrong, name)
		case !api.allowed(c, auth.Describe, auth.Topic, name):
			hidden = append(hidden, name)
		}
	}
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, names := range [][]string{s.SourceTopics, s.RepartitionSinkTopics} {
			for _, name := range names {
				check(name)
			}
		}
		for _, infos := range [][]wire.StreamsGroupHeartbeatRequestTopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range infos {
				check(infos[j].Name)
			}
		}
	}
	switch {
	case len(prohibited) > 0:
		return code.Errorf(code.StreamsInvalidTopology, "Use of Kafka internal topics %s in a Kafka Streams topology is prohibited.", strings.Join(slices.Compact(prohibited), ","))
	case len(wrong) > 0:
		return code.Errorf(code.StreamsInvalidTopology, "Topic names %s are not valid topic names.", strings.Join(slices.Compact(wrong), ","))
	case len(hidden) > 0:
		return code.TopicAuthorizationFailed
	}
	return nil
}

// createInternalTopics creates the topics that a streams group lacks, on behalf of its member. It returns what the member
// should know if that fails. The next heartbeat tries again.
func (api *groupAPIs) createInternalTopics(ctx context.Context, c *rpc.Call, topics []streams.Topic) string {
	create := &wire.CreateTopicsRequest{}
	create.Default()
	all := api.sees(c, auth.Create, auth.Cluster, auth.ClusterName)
	var refused []string
	for i := range topics {
		from := &topics[i]
		if !all && !api.allowed(c, auth.Create, auth.Topic, from.Name) {
			refused = append(refused, from.Name)
		}
		t := wire.CreateTopicsRequestCreatableTopic{Name: from.Name, NumPartitions: from.Partitions, ReplicationFactor: cmp.Or(from.Replicas, -1)}
		for j := range from.Configs {
			t.Configs = append(t.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: from.Configs[j].KeyField, Value: &from.Configs[j].Value})
		}
		create.Topics = append(create.Topics, t)
	}
	if len(refused) > 0 {
		return "Unauthorized to CREATE on topics " + strings.Join(refused, ",") + "."
	}
	ctx, cancel := context.WithTimeout(ctx, creationTimeout)
	defer cancel()
	response, err := api.controller.ask(ctx, c, create)
	if err != nil {
		return "Creation failed: " + err.Error() + "."
	}
	var failed []string
	for _, t := range response.(*wire.CreateTopicsResponse).Topics {
		if e := code.Error(t.ErrorCode); e != code.None && e != code.TopicAlreadyExists { // another member may have been faster
			why := e.Error()
			if t.ErrorMessage != nil {
				why = *t.ErrorMessage
			}
			failed = append(failed, t.Name+" ("+why+")")
		}
	}
	if len(failed) == 0 {
		return ""
	}
	return "Creation failed: " + strings.Join(failed, ", ") + "."
}

// streamsGroupDescribe describes streams groups, from version 1 on with their processors (KIP-1331).
func (api *groupAPIs) streamsGroupDescribe(ctx context.Context, c *rpc.Call, q *wire.StreamsGroupDescribeRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.GroupIds)) {
		return nil
	}
	a := &wire.StreamsGroupDescribeResponse{Groups: make([]wire.StreamsGroupDescribeResponseDescribedGroup, len(q.GroupIds))}
	for i, id := range q.GroupIds {
		d := &a.Groups[i]
		d.Default()
		d.GroupId = id
		if id == "" {
			d.ErrorCode = int16(code.InvalidGroupId)
			continue
		}
		if !api.allowed(c, auth.Describe, auth.Group, id) {
			d.ErrorCode = int16(code.GroupAuthorizationFailed)
			continue
		}
		body, err := api.groups.Call(ctx, id, group.DescribeStreams(id, q.IncludeTopologyDescription))
		if err != nil {
			d.ErrorCode, d.ErrorMessage = api.failure(err)
			continue
		}
		*d = *body.(*wire.StreamsGroupDescribeResponseDescribedGroup)
		if d.ErrorCode != 0 {
			continue
		}
		if d.Topology != nil && !api.seesTopology(c, d.Topology) {
			why := "The group uses topics that the client may not describe."
			*d = wire.StreamsGroupDescribeResponseDescribedGroup{}
			d.Default()
			d.GroupId, d.ErrorCode, d.ErrorMessage = id, int16(code.TopicAuthorizationFailed), &why
			continue
		}
		d.AuthorizedOperations = api.operations(q.IncludeAuthorizedOperations, c, auth.Group, id)
	}
	return a
}

func (api *groupAPIs) seesTopology(c *rpc.Call, t *wire.StreamsGroupDescribeResponseTopology) bool {
	sees := func(name string) bool { return api.allowed(c, auth.Describe, auth.Topic, name) }
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		for _, infos := range [][]wire.StreamsGroupDescribeResponseTopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
			for j := range infos {
				if !sees(infos[j].Name) {
					return false
				}
			}
		}
		for _, names := range [][]string{s.SourceTopics, s.RepartitionSinkTopics} {
			for _, name := range names {
				if !sees(name) {
					return false
				}
			}
		}
	}
	return true
}

// streamsGroupTopologyDescriptionUpdate keeps the description that a member was asked for (KIP-1331).
func (api *groupAPIs) streamsGroupTopologyDescriptionUpdate(ctx context.Context, c *rpc.Call, q *wire.StreamsGroupTopologyDescriptionUpdateRequest, _ *rpc.Reply) wire.Message {
	err := error(code.GroupAuthorizationFailed)
	if api.allowed(c, auth.Read, auth.Group, q.GroupId) {
		var body any
		if body, err = api.groups.Call(ctx, q.GroupId, group.UpdateTopologyDescription(q)); err == nil {
			return body.(wire.Message)
		}
	}
	a := wire.NewStreamsGroupTopologyDescriptionUpdateResponse()
	a.ErrorCode, a.ErrorMessage = api.failure(err)
	return a
}
