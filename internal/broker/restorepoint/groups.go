package restorepoint

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// positionsPerStep limits a step, which waits until the coordinators have replicated all its positions.
const positionsPerStep = 64

// groupRestore gives the running coordinators the positions that groups had in a job's topics.
//
// Each broker with a replica of those topics does all of it, before it tells the controller that it has loaded them. The
// job ends only with such a report, so the topics serve nobody until their groups are back, whichever brokers fail. If the
// coordinators did their own parts instead, a shard could move from a broker that has not begun to one that has finished.
type groupRestore struct {
	engine *Engine
	// groups are for the group coordinators, and states for the share coordinators. Both shrink as they are accepted.
	groups, states []position
}

func (e *Engine) newGroupRestore(ctx context.Context, r *positionReader) (*groupRestore, error) {
	offsets, err := r.readOffsets(ctx)
	if err != nil {
		return nil, err
	}
	partitions, states, err := r.readShares(ctx)
	if err != nil {
		return nil, err
	}
	return &groupRestore{engine: e, groups: append(offsets, partitions...), states: states}, nil
}

// run sends what is left. After an error it may be called again.
func (g *groupRestore) run(ctx context.Context) (err error) {
	cfg := &g.engine.cfg

	// The groups come first. Until a share group knows that a partition has state, a member that joins makes it erase that.
	g.groups, err = g.send(ctx, g.groups, coordinator.OffsetsTopic, func(p *position) int32 {
		return cfg.Groups.PartitionFor(p.Group)
	})
	if err != nil {
		return fmt.Errorf("restore the groups' offsets: %w", err)
	}

	g.states, err = g.send(ctx, g.states, coordinator.SharesTopic, func(p *position) int32 {
		return cfg.Shares.PartitionFor(p.shareKey().String())
	})
	if err != nil {
		return fmt.Errorf("restore the share groups' state: %w", err)
	}
	return nil
}

// send hands positions to the leaders of a coordinator's topic, and returns those that were not accepted.
func (g *groupRestore) send(
	ctx context.Context, all []position, topic string, shardOf func(*position) int32,
) ([]position, error) {
	image := g.engine.image()
	all = slices.DeleteFunc(all, func(p position) bool { return image.TopicByID(wire.UUID(p.Topic)) == nil }) // given up
	if len(all) == 0 {
		return nil, nil
	}

	shards, err := g.engine.cfg.Router.Topic(ctx, topic)
	if err != nil {
		return all, err
	}

	byLeader := map[int32][]position{}
	for i := range all {
		leader := metadata.NoLeader
		if shard := int(shardOf(&all[i])); shard < len(shards.Partitions) {
			leader = shards.Partitions[shard].Leader
		}
		byLeader[leader] = append(byLeader[leader], all[i])
	}

	var left []position
	var failure error
	for leader, list := range byLeader {
		rest, err := g.sendTo(ctx, leader, list)
		if err != nil {
			left = append(left, rest...)
			failure = err
		}
	}
	return left, failure
}

func (g *groupRestore) sendTo(ctx context.Context, leader int32, list []position) (rest []position, err error) {
	if leader == metadata.NoLeader {
		return list, fmt.Errorf("the coordinator of group %s is offline", list[0].Group)
	}

	for len(list) > 0 {
		n := min(len(list), positionsPerStep)
		if _, err := g.engine.ask(ctx, leader, &step{Kind: stepPositions, Positions: list[:n]}); err != nil {
			return list, err
		}
		list = list[n:]
	}
	return nil, nil
}

// acceptPositions gives positions to the coordinators on this broker.
func (e *Engine) acceptPositions(ctx context.Context, all []position) error {
	return inParallel(ctx, all, func(ctx context.Context, p position) error {
		err := e.acceptPosition(ctx, &p)
		if errors.Is(err, code.GroupIdNotFound) { // waiting would not help, and would keep the topic from everybody else
			e.log.Warn("a group does not come back with its topic, because a group of another type has its name",
				"event", "backup_group_not_restored", "group", p.Group, "error", err)
			return nil
		}
		return err
	})
}

func (e *Engine) acceptPosition(ctx context.Context, p *position) error {
	if p.Share != nil {
		key := p.shareKey()
		reply, err := e.cfg.Shares.Call(ctx, key.String(), sharestate.Restore(key, p.Share.State))
		if err != nil {
			return err
		}
		return reply.(sharestate.Result).Err
	}

	decision := group.RestoreOffsets(p.Group, wire.UUID(p.Topic), p.Offsets)
	if p.Shared != nil {
		decision = group.RestoreShared(p.Group, wire.UUID(p.Topic), p.Shared)
	}

	_, err := e.cfg.Groups.Call(ctx, p.Group, decision)
	return err
}
