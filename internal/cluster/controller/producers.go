package controller

import (
	"math"

	"github.com/klamm/klamm/internal/protocol/code"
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
		first := img.NextProducerID()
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
