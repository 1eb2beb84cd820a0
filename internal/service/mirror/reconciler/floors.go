package reconciler

import (
	"context"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

const (
	// minFloorsPerCut is how many partitions can all get their floors with each cut.
	minFloorsPerCut = 500
	// cutsPerRotation is how many cuts it takes until more partitions than that have all got theirs.
	cutsPerRotation = 12
)

// sendFloors lets the copies compact and upload up to the pending cut, and delete what the originals lacked then.
//
// A floor that is late only holds more back, and each one wakes the partition's followers. So many partitions take turns. Those
// that have not changed get theirs too, because a leader forgets its floors when it restarts.
func (c *cutTaker) sendFloors(ctx context.Context, copies *layout.Layout) {
	ids := c.pendingPartitions()
	appends := map[mirrors.PartitionID]layout.Append{}
	for range min(len(ids), max(minFloorsPerCut, len(ids)/cutsPerRotation+1)) {
		id := ids[c.nextFloor%len(ids)]
		c.nextFloor++

		cut := c.pending.Topics[id.Topic]
		appends[id] = layout.Append{Append: mirroring.Append{
			Mirror:   c.Handle.Name,
			End:      mirroring.AnyEnd,
			Start:    cut.Starts[id.Index],
			Floor:    cut.Ends[id.Index],
			HasFloor: true,
			Epoch:    int32(c.rounds[id.Topic]),
		}}
	}

	copies.Append(ctx, appends) // a partition that fails has another turn
}
