package api

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// keyGroupProtocols is the configuration key with the group protocols that a broker serves.
const keyGroupProtocols = "group.coordinator.rebalance.protocols"

// serves returns an error if the cluster does not serve a group protocol: it is missing in
// group.coordinator.rebalance.protocols, or its feature is off.
func (api *groupAPIs) serves(protocol, feature string) error {
	if !slices.Contains(api.protocols, protocol) {
		return code.Errorf(code.UnsupportedVersion, "this broker does not serve %s groups; add %s to %s", protocol, protocol, keyGroupProtocols)
	}
	return turnedOn(api.feed.Image(), protocol, feature)
}

// turnedOn returns an error if the feature of a group protocol is off.
func turnedOn(image *metadata.Image, protocol, feature string) error {
	if image.Feature(feature) == 0 {
		return code.Errorf(code.UnsupportedVersion, "%s groups are turned off in this cluster; raise %s to 1", protocol, feature)
	}
	return nil
}

// consumerGroupDescribe describes groups with group.protocol=consumer.
func (api *groupAPIs) consumerGroupDescribe(ctx context.Context, c *rpc.Call, q *wire.ConsumerGroupDescribeRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.GroupIds)) {
		return nil
	}
	a := &wire.ConsumerGroupDescribeResponse{Groups: make([]wire.ConsumerGroupDescribeResponseDescribedGroup, len(q.GroupIds))}
	for i, id := range q.GroupIds {
		d := &a.Groups[i]
		d.Default()
		d.GroupId = id
		err := error(code.GroupAuthorizationFailed)
		if id == "" {
			err = code.InvalidGroupId
		} else if api.allowed(c, auth.Describe, auth.Group, id) {
			var body any
			if body, err = api.groups.Call(ctx, id, group.DescribeConsumer(id)); err == nil {
				*d = *body.(*wire.ConsumerGroupDescribeResponseDescribedGroup)
			}
		}
		if err == nil && !api.seesMembers(c, d) {
			err = code.Errorf(code.TopicAuthorizationFailed, "members of group %s read topics that you may not describe", id)
			d.Members = nil
		}
		if err != nil {
			d.ErrorCode, d.ErrorMessage = api.failure(err)
		}
		if d.ErrorCode == 0 {
			d.AuthorizedOperations = api.operations(q.IncludeAuthorizedOperations, c, auth.Group, id)
		}
	}
	return a
}

// seesMembers reports whether the caller may describe all topics that the members have or
// subscribe to.
func (api *groupAPIs) seesMembers(c *rpc.Call, d *wire.ConsumerGroupDescribeResponseDescribedGroup) bool {
	seen := make(map[string]bool)
	visible := func(topic string) bool {
		if _, known := seen[topic]; !known {
			seen[topic] = api.sees(c, auth.Describe, auth.Topic, topic)
		}
		return seen[topic]
	}
	for i := range d.Members {
		m := &d.Members[i]
		for _, name := range m.SubscribedTopicNames {
			if !visible(name) {
				return false
			}
		}
		for _, parts := range [][]wire.ConsumerGroupDescribeResponseTopicPartitions{m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions} {
			for _, t := range parts {
				if !visible(t.TopicName) {
					return false
				}
			}
		}
	}
	return true
}
