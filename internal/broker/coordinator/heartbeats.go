package coordinator

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Heartbeats asks the coordinator of a share group, on this broker or another, how long each member has been silent.
func (r *Router) Heartbeats(ctx context.Context, id string) (queue.Heartbeats, error) {
	topic, err := r.Topic(ctx, OffsetsTopic)
	if err != nil {
		return queue.Heartbeats{}, err
	}

	switch leader := topic.Partitions[int(r.groups.PartitionFor(id))%len(topic.Partitions)].Leader; {
	case leader == r.cfg.NodeID:
		return r.groups.Heartbeats(ctx, id)
	case leader < 0:
		return queue.Heartbeats{}, code.CoordinatorNotAvailable
	default:
		return r.askHeartbeats(ctx, leader, id)
	}
}

func (r *Router) askHeartbeats(ctx context.Context, node int32, id string) (heartbeats queue.Heartbeats, err error) {
	q := &wire.ShareGroupDescribeRequest{GroupIds: []string{id}, Tags: wire.OneTag(tagged.Heartbeats, nil)}
	response, err := r.cfg.Call(ctx, node, q)
	if err != nil {
		return heartbeats, err
	}

	a, ok := response.(*wire.ShareGroupDescribeResponse)
	if !ok {
		return heartbeats, fmt.Errorf("unexpected response %T", response)
	}
	encoded, answered := a.Tags.Field(tagged.Heartbeats)
	if !answered {
		return heartbeats, code.NotCoordinator
	}

	err = json.Unmarshal(encoded, &heartbeats)
	return heartbeats, err
}

// Heartbeats returns how long each member of a share group that this broker coordinates has been silent.
func (g *Groups) Heartbeats(ctx context.Context, id string) (queue.Heartbeats, error) {
	reply, err := g.Call(ctx, id, group.Heartbeats(id))
	if err != nil {
		return queue.Heartbeats{}, err
	}

	return reply.(queue.Heartbeats), nil
}
