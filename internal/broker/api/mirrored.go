package api

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// mirroredAtOnce is how many partitions of a run get a mirror's batches concurrently. Each may wait to move its start.
const mirroredAtOnce = 64

// admitMirrored is admit for a slot with the tagged field of a mirror.
func (api *produceAPI) admitMirrored(c *rpc.Call, l *slot, field []byte) {
	a, err := mirroring.DecodeAppend(field)
	l.mirror = &a
	switch {
	case l.err != nil:
	case err != nil:
		l.err = code.Errorf(code.InvalidRequest, "%v; use the same release for the mirror and the brokers", err)
	default:
		l.err = api.admit(c, l, "")
	}
}

// appendMirrored appends the mirrors' slots of a run, those of each partition in their order.
func (api *produceAPI) appendMirrored(ctx context.Context, s *scratch, calls []rpc.Call) {
	groups := map[*replica.Partition][]*slot{}
	for i := range s.slots {
		if l := &s.slots[i]; l.mirror != nil && l.err == nil {
			groups[l.partition] = append(groups[l.partition], l)
		}
	}

	var some errgroup.Group
	some.SetLimit(mirroredAtOnce)
	for _, group := range groups {
		some.Go(func() error {
			for _, l := range group {
				api.appendMirroredSlot(ctx, l, &s.heads[l.call], &calls[l.call])
			}
			return nil
		})
	}
	_ = some.Wait() // each slot has its own error
}

func (api *produceAPI) appendMirroredSlot(ctx context.Context, l *slot, h *produceHead, c *rpc.Call) {
	ctx, cancel := context.WithDeadline(ctx, c.Arrived.Add(h.timeout))
	defer cancel()

	l.err = l.partition.AppendMirrored(ctx, &l.produced, *l.mirror, replica.AppendOptions{Acks: h.acks, Epoch: -1, Now: c.Arrived})
	api.metrics.appended(l)
}
