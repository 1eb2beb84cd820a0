package api

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/cuts"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// maxCutTime limits a request for a cut.
const maxCutTime = 30 * time.Second

// Cuts takes cuts for a standby.
type Cuts interface {
	// Take answers a client, which has the cut with the id base.
	Take(ctx context.Context, base uint64) (*cuts.Cut, error)
	// Serve answers another broker.
	Serve(*wire.BackupStepRequest) *wire.BackupStepResponse
}

// takeCut needs the right to alter the cluster, because a cut delays the acknowledgements of all producers.
func (api *operationAPIs) takeCut(ctx context.Context, c *rpc.Call, query []byte) wire.Message {
	a := &wire.AlterPartitionReassignmentsResponse{}
	if !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}

	base, err := cuts.DecodeQuery(query)
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(code.Errorf(code.InvalidRequest, "%v", err))
		return a
	}

	ctx, cancel := context.WithTimeout(ctx, maxCutTime)
	defer cancel()

	cut, err := api.cuts.Take(ctx, base)
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}

	a.Tags = wire.OneTag(tagged.Cut, cut.Encode())
	return a
}
