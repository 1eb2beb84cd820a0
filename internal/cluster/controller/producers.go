package controller

import (
	"math"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// ProducerIDBlock is how many producer ids a broker gets at a time (KIP-730).
const ProducerIDBlock = 1000

// allocateProducerIDs gives a broker the next block of producer ids. The response is a
// *wire.AllocateProducerIdsResponse.
func allocateProducerIDs(req *wire.AllocateProducerIdsRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.AllocateProducerIdsResponse{}
		first := firstProducerID(img, env, req.BrokerId)
		err := checkEpoch(img, req.BrokerId, req.BrokerEpoch)
		if err == nil && first > math.MaxInt64-ProducerIDBlock {
			err = code.Errorf(code.UnknownServerError, "Producer ids are used up.")
		}
		if err != nil {
			resp.ErrorCode = int16(code.Of(err))
			return nil, resp, nil
		}
		resp.ProducerIdStart, resp.ProducerIdLen = first, ProducerIDBlock
		return []metadata.Record{&wire.ProducerIdsRecord{BrokerId: req.BrokerId, BrokerEpoch: req.BrokerEpoch, NextProducerId: first + ProducerIDBlock}}, resp, nil
	}
}

// firstProducerID returns the first id of a broker's next block.
//
// A cluster with a store may replace a lost one, whose producers live on and keep their ids. No snapshot knows the last
// of those, and the new cluster gives out its own before anybody restores it. So its ids follow the clock, at one
// block a millisecond. They fit a float64 until the year 2255.
func firstProducerID(img *metadata.Image, env *Env, broker int32) int64 {
	next := img.NextProducerID()
	if b := img.Broker(broker); b == nil || !b.HasStore() && !b.StoreDiffers() {
		return next
	}

	// After a restore from a cluster whose clock was ahead, next is within one of its blocks.
	nextBlock := (next + ProducerIDBlock - 1) / ProducerIDBlock
	return max(next, max(nextBlock, env.Now.UnixMilli())*ProducerIDBlock)
}
