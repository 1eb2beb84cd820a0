package api

import (
	"context"

	"github.com/klamm/klamm/internal/broker/lag"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// lagAPI serves the tagged fields about the lag of groups, in ListOffsets and ListGroups.
type lagAPI struct {
	permissions
	surveyor *lag.Surveyor // nil if the fields are ignored
}

// answer answers the query of a coordinator. The caller must be a node.
func (api *lagAPI) answer(ctx context.Context, encoded []byte, r *rpc.Reply) wire.Message {
	var query wire.LagQuery
	d := wire.NewDecoder(encoded)
	query.Decode(&d, 0)
	if err := d.Done(); err != nil {
		refuse(r, err)
		return nil
	}

	answer := api.surveyor.Answer(ctx, &query)
	return &wire.ListOffsetsResponse{Tags: wire.OneTag(tagged.Lag, answer.Append(nil, 0))}
}

// report tells a client which groups are stuck, of those whose offsets it could fetch.
func (api *lagAPI) report(ctx context.Context, c *rpc.Call) wire.Message {
	report, err := api.surveyor.Report(ctx, lag.Rights{
		Group:   func(name string) bool { return api.sees(c, auth.Describe, auth.Group, name) },
		Topic:   func(name string) bool { return api.sees(c, auth.Describe, auth.Topic, name) },
		Cluster: api.sees(c, auth.Describe, auth.Cluster, auth.ClusterName),
	})
	if err != nil { // the broker is stopping, or the client has left
		return &wire.ListGroupsResponse{ErrorCode: int16(code.CoordinatorNotAvailable)}
	}

	return &wire.ListGroupsResponse{Tags: ownTag(tagged.StuckGroups, report)}
}
