package reconciler

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service/mirror/copier"
	"github.com/klamm/klamm/internal/service/mirror/handover"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

func (e *executor) flag(ctx context.Context, a handover.Action) error {
	return alter(ctx, e.cl, a.Topics, settings.Change{Key: mirroring.KeyPromoting, Value: new("true")})
}

func (e *executor) unflag(ctx context.Context, a handover.Action) error {
	return alter(ctx, e.cl, a.Topics, removal(mirroring.KeyPromoting))
}

func (e *executor) unlockTopics(ctx context.Context, a handover.Action) error {
	return e.unlock(ctx, e.cl, a.Topics)
}

func (e *executor) verify(ctx context.Context, a handover.Action) error {
	partitions := map[mirrors.PartitionID]*mirrors.Topic{}
	for id := range a.Offsets {
		partitions[id] = e.topics[id.Topic]
	}

	reversed := e.topics[a.Topics[0]].Reversed
	link := e.view.link(reversed, true)
	positions := copier.Verify(ctx, copier.Options{
		Handle:        e.Handle,
		From:          link.From,
		To:            link.To,
		Reversed:      reversed,
		SourceCluster: e.SourceCluster,
		Codecs:        e.Codecs,
		Logger:        e.Logger,
	}, partitions)

	for _, id := range slices.SortedFunc(maps.Keys(a.Offsets), mirrors.PartitionID.Compare) {
		switch position := positions[id]; {
		case position.Err != nil:
			return fmt.Errorf("%s: %w", id, position.Err)
		case position.Value != a.Offsets[id]:
			return fmt.Errorf("%s is copied up to offset %d, but its original ends at %d", id, position.Value, a.Offsets[id])
		}
	}
	return nil
}

func (e *executor) copyMetadata(ctx context.Context, a handover.Action) error {
	v, reversed := e.view, e.topics[a.Topics[0]].Reversed
	v.syncTopics(ctx, a.Topics) // what cannot be copied has been reported all along
	if !reversed || e.Definition.Standby {
		e.syncCluster(ctx, v)
	}

	originals, _ := v.clusters(reversed)
	if err := originals.Client.MissingCoordinators(ctx, "__consumer_offsets"); err != nil {
		return fmt.Errorf("cannot read the groups: %w", err)
	}

	groups := e.readGroups(ctx, v)
	if groups == nil {
		return fmt.Errorf("cannot read the groups: %w", e.groupsFailure)
	}

	delete(e.pending, !reversed) // it would take the offsets back
	if err := e.mover.Apply(ctx, groups, !reversed, only(a.Topics, v.translator(v.ends))); err != nil {
		return fmt.Errorf("cannot copy the offsets of %w", err)
	}
	return nil
}

func (e *executor) readBothEnds(ctx context.Context, a handover.Action) error {
	ids := e.view.partitions(a.Topics...)
	e.attempt.Results.Ends = byTopic(e.view.offsets(ctx, ids, true, layout.End), ids)
	e.attempt.Results.OriginalEnds = byTopic(e.view.offsets(ctx, ids, false, layout.End), ids)
	return nil
}

// byTopic is values for each topic of some partitions, which are in order.
func byTopic(answers layout.Answers[int64], ids []mirrors.PartitionID) map[string][]int64 {
	all := map[string][]int64{}
	for _, id := range ids {
		all[id.Topic] = append(all[id.Topic], value(answers, id))
	}
	return all
}
