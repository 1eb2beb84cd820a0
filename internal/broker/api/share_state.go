package api

import (
	"context"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// serveShareState makes the handler of a request about the state of share groups, which only brokers may make.
func serveShareState[T any, Q request[T]](api *groupAPIs) handler {
	return await(func(ctx context.Context, c *rpc.Call, q Q, _ *rpc.Reply) wire.Message {
		refused := code.None
		if !api.allowed(c, auth.ClusterAction, auth.Cluster, auth.ClusterName) {
			refused = code.ClusterAuthorizationFailed
		}
		return api.router.ServeShareState(ctx, q, refused)
	})
}
