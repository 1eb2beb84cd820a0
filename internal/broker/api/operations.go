package api

import (
	"context"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// operationAPIs serves the APIs with which operators change the cluster: its nodes, its features, and where partitions
// are. The controller decides on all of them.
type operationAPIs struct {
	permissions
	failures
	controller *controllerClient
	store      *storeAPI
	cuts       Cuts
	replicas   *replica.Set
}

// decide asks the controller, if the client may alter the cluster, and returns its response. failed makes one of an error.
func (api *operationAPIs) decide(ctx context.Context, c *rpc.Call, q wire.Message, failed func(code int16, message *string) wire.Message) wire.Message {
	if !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		return failed(api.failure(code.ClusterAuthorizationFailed))
	}
	response, err := api.controller.ask(ctx, c, q)
	if err != nil {
		return failed(api.failure(err))
	}
	return response
}

// alterPartitionReassignments moves partitions to other brokers, or cancels that (KIP-455).
func (api *operationAPIs) alterPartitionReassignments(ctx context.Context, c *rpc.Call, q *wire.AlterPartitionReassignmentsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Topics)) {
		return nil
	}
	if query, asked := q.Tags.Field(tagged.Store); asked {
		return api.store.catalog(ctx, c, query, q.TimeoutMs)
	}
	if query, asked := q.Tags.Field(tagged.Cut); asked && api.cuts != nil {
		return api.takeCut(ctx, c, query)
	}
	if query, asked := q.Tags.Field(tagged.Points); asked {
		return api.store.alterPoints(ctx, c, query, q.TimeoutMs)
	}
	if query, ok := inspectionOf(q.Tags); ok {
		return api.inspect(ctx, c, query, q.TimeoutMs)
	}
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		a := &wire.AlterPartitionReassignmentsResponse{AllowReplicationFactorChange: q.AllowReplicationFactorChange, ErrorCode: e, ErrorMessage: message}
		for _, t := range q.Topics {
			r := wire.AlterPartitionReassignmentsResponseReassignableTopicResponse{Name: t.Name}
			for _, p := range t.Partitions {
				r.Partitions = append(r.Partitions, wire.AlterPartitionReassignmentsResponseReassignablePartitionResponse{PartitionIndex: p.PartitionIndex, ErrorCode: e, ErrorMessage: message})
			}
			a.Responses = append(a.Responses, r)
		}
		return a
	})
}

// updateFeatures raises or lowers what the cluster's metadata may contain (KIP-584).
func (api *operationAPIs) updateFeatures(ctx context.Context, c *rpc.Call, q *wire.UpdateFeaturesRequest, _ *rpc.Reply) wire.Message {
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		return &wire.UpdateFeaturesResponse{ErrorCode: e, ErrorMessage: message}
	})
}

// unregisterBroker removes a broker that will not come back (KIP-500).
func (api *operationAPIs) unregisterBroker(ctx context.Context, c *rpc.Call, q *wire.UnregisterBrokerRequest, _ *rpc.Reply) wire.Message {
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		return &wire.UnregisterBrokerResponse{ErrorCode: e, ErrorMessage: message}
	})
}

// unregisterController removes a controller that will not come back.
func (api *operationAPIs) unregisterController(ctx context.Context, c *rpc.Call, q *wire.UnregisterControllerRequest, _ *rpc.Reply) wire.Message {
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		return &wire.UnregisterControllerResponse{ErrorCode: e, ErrorMessage: message}
	})
}

// addRaftVoter gives a controller a vote (KIP-853). Controllers without one also ask for it by themselves.
func (api *operationAPIs) addRaftVoter(ctx context.Context, c *rpc.Call, q *wire.AddRaftVoterRequest, _ *rpc.Reply) wire.Message {
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		return &wire.AddRaftVoterResponse{ErrorCode: e, ErrorMessage: message}
	})
}

// removeRaftVoter takes the vote of a controller (KIP-853).
func (api *operationAPIs) removeRaftVoter(ctx context.Context, c *rpc.Call, q *wire.RemoveRaftVoterRequest, _ *rpc.Reply) wire.Message {
	return api.decide(ctx, c, q, func(e int16, message *string) wire.Message {
		return &wire.RemoveRaftVoterResponse{ErrorCode: e, ErrorMessage: message}
	})
}
