package api

import (
	"context"
	"encoding/json"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// inspectionOf returns the step of a failover in a request's tags, if it is one that a broker answers. The controller decides on
// the others, and on those that cannot be read.
func inspectionOf(tags *wire.Tags) (q mirroring.Query, ok bool) {
	text, ok := tags.Field(tagged.Standby)
	ok = ok && json.Unmarshal(text, &q) == nil && len(q.Inspect) > 0
	return q, ok
}

// inspect says whether this broker's replicas could be truncated.
func (api *operationAPIs) inspect(ctx context.Context, c *rpc.Call, q mirroring.Query, timeoutMs int32) wire.Message {
	a := &wire.AlterPartitionReassignmentsResponse{}
	switch {
	case !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName):
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	case api.replicas == nil || len(q.Inspect) > mirroring.MaxTargets:
		a.ErrorCode, a.ErrorMessage = api.failure(code.Errorf(code.InvalidRequest,
			"only brokers inspect replicas, and at most %d at a time", mirroring.MaxTargets))
		return a
	}

	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
	defer cancel()

	a.Tags = ownTag(tagged.Standby, mirroring.Answer{Results: api.replicas.Inspect(ctx, q.Mirror, q.Inspect)})
	return a
}
