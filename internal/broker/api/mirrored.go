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

// mirroredSlot is what a mirror asks of a slot. It is kept apart, so that the slots of producers stay small.
type mirroredSlot struct {
	mirroring.Append
	index int // in scratch.slots
}

// admitMirrored is admit for the last slot, which has the tagged field of a mirror.
func (api *produceAPI) admitMirrored(s *scratch, c *rpc.Call, field []byte) {
	index := len(s.slots) - 1
	l := &s.slots[index]
	l.mirrored = true

	a, err := mirroring.DecodeAppend(field)
	switch {
	case l.err != nil:
	case err != nil:
		l.err = code.Errorf(code.InvalidRequest, "%v; use the same release for the mirror and the brokers", err)
	default:
		l.err = api.admit(c, l, "")
	}

	if l.err == nil {
		s.mirrored = append(s.mirrored, mirroredSlot{a, index})
	}
}

// appendMirrored appends the mirrors' slots of a run, those of each partition in their order.
func (api *produceAPI) appendMirrored(ctx context.Context, s *scratch, calls []rpc.Call) {
	groups := map[*replica.Partition][]mirroredSlot{}
	for _, m := range s.mirrored {
		p := s.slots[m.index].partition
		groups[p] = append(groups[p], m)
	}

	var some errgroup.Group
	some.SetLimit(mirroredAtOnce)
	for _, group := range groups {
		some.Go(func() error {
			for _, m := range group {
				api.appendMirroredSlot(ctx, s, m, calls)
			}
			return nil
		})
	}
	_ = some.Wait() // each slot has its own error
}

func (api *produceAPI) appendMirroredSlot(ctx context.Context, s *scratch, m mirroredSlot, calls []rpc.Call) {
	l := &s.slots[m.index]
	head, arrived := &s.heads[l.call], calls[l.call].Arrived
	ctx, cancel := context.WithDeadline(ctx, arrived.Add(head.timeout))
	defer cancel()

	l.err = l.partition.AppendMirrored(ctx, &l.produced, m.Append, replica.AppendOptions{
		Acks:  head.acks,
		Epoch: -1,
		Now:   calls[l.call].Wall(),
	})
	api.metrics.appended(l)
}
