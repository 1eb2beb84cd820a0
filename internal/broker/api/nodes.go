package api

import (
	"context"
	"log/slog"
	"slices"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Keys of the private APIs.
const (
	keyMeet = wire.FirstPrivate
	keyRaft = wire.FirstPrivate + 1
	keyFind = wire.FirstPrivate + 2
	keyStep = wire.FirstPrivate + 8
	keyRead = wire.FirstPrivate + 9
)

// privateTable returns the private APIs by key, without those that d does not serve.
func privateTable(d *Deps) []*rpc.API {
	table := make([]*rpc.API, len(wire.PrivateAPIs()))
	n := &nodeAPIs{d.permissions(), failures{d.Logger}, d.Quorum, d.ClusterID}
	serve := func(key int16, h handler) {
		known, _ := wire.APIOf(key)
		table[key-wire.FirstPrivate] = &rpc.API{Key: key, Name: known.Name, Min: known.Min, Max: known.Max, Handle: h.counting(nil, nil), Blocks: h.waits}
	}
	if d.Meet != nil {
		serve(keyMeet, answer(func(c *rpc.Call, q *wire.MeetRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				a := wire.NewMeetResponse()
				a.ErrorCode, a.ErrorMessage = n.failure(err)
				return a
			}
			return d.Meet(q)
		}))
	}
	if d.Raft != nil {
		serve(keyRaft, answer(func(c *rpc.Call, q *wire.RaftRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				a := wire.NewRaftResponse()
				a.ErrorCode, a.ErrorMessage = n.failure(err)
				return a
			}
			return d.Raft(q)
		}))
	}
	if d.Transactions != nil {
		serve(keyFind, await(func(ctx context.Context, c *rpc.Call, q *wire.FindTransactionsRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				return &wire.FindTransactionsResponse{ErrorCode: int16(code.Of(err))}
			}
			return d.Transactions.Find(ctx, q)
		}))
	}
	if d.Replicas != nil {
		serve(keyRead, await(func(_ context.Context, c *rpc.Call, q *wire.ReadReplicaRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				return &wire.ReadReplicaResponse{ErrorCode: int16(code.Of(err))}
			}
			return d.Replicas.ReadReplica(q)
		}))
	}
	if d.Points != nil || d.Cuts != nil {
		serve(keyStep, await(func(ctx context.Context, c *rpc.Call, q *wire.BackupStepRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				a := new(wire.BackupStepResponse)
				a.ErrorCode, a.ErrorMessage = n.failure(err)
				return a
			}

			switch _, isCut := q.Tags.Field(tagged.Cut); {
			case isCut && d.Cuts != nil:
				return d.Cuts.Serve(q)
			case !isCut && d.Points != nil:
				return d.Points.Serve(ctx, q)
			}
			return &wire.BackupStepResponse{ErrorCode: int16(code.InvalidRequest), ErrorMessage: new("the broker has no store")}
		}))
	}
	return table
}

// nodeAPIs serves what other nodes ask the controller of this one. It is the active controller, or refuses.
type nodeAPIs struct {
	permissions
	failures
	quorum    Controller
	clusterID string
}

// Keys of the APIs that only nodes call.
const (
	keyAlterPartition         = 56
	keyEnvelope               = 58
	keyFetchSnapshot          = 59
	keyBrokerRegistration     = 62
	keyBrokerHeartbeat        = 63
	keyAllocateProducerIDs    = 67
	keyControllerRegistration = 70
	keyAssignReplicasToDirs   = 73
	keyUpdateRaftVoter        = 82
)

// nodeTable returns Kafka's APIs that only nodes call, by key; there are none without a controller.
func nodeTable(d *Deps, errors *errorCounts) []*rpc.API {
	table := make([]*rpc.API, maxKey+1)
	if d.Quorum == nil {
		return table
	}
	n := &nodeAPIs{d.permissions(), failures{d.Logger}, d.Quorum, d.ClusterID}
	for key, h := range map[int16]handler{
		keyEnvelope: await(n.envelope),
		keyAlterPartition: fromNode(n, func(q *wire.AlterPartitionRequest) int32 { return q.BrokerId },
			func(e int16, _ *string) wire.Message { return &wire.AlterPartitionResponse{ErrorCode: e} }),
		keyBrokerRegistration: fromNode(n, func(q *wire.BrokerRegistrationRequest) int32 { return q.BrokerId },
			func(e int16, _ *string) wire.Message {
				return &wire.BrokerRegistrationResponse{ErrorCode: e, BrokerEpoch: -1}
			}),
		keyBrokerHeartbeat: fromNode(n, func(q *wire.BrokerHeartbeatRequest) int32 { return q.BrokerId },
			func(e int16, _ *string) wire.Message {
				return &wire.BrokerHeartbeatResponse{ErrorCode: e, IsFenced: true}
			}),
		keyAllocateProducerIDs: fromNode(n, func(q *wire.AllocateProducerIdsRequest) int32 { return q.BrokerId },
			func(e int16, _ *string) wire.Message { return &wire.AllocateProducerIdsResponse{ErrorCode: e} }),
		keyControllerRegistration: fromNode(n, func(q *wire.ControllerRegistrationRequest) int32 { return q.ControllerId },
			func(e int16, message *string) wire.Message {
				return &wire.ControllerRegistrationResponse{ErrorCode: e, ErrorMessage: message}
			}),
		keyAssignReplicasToDirs: fromNode(n, func(q *wire.AssignReplicasToDirsRequest) int32 { return q.BrokerId },
			func(e int16, _ *string) wire.Message { return &wire.AssignReplicasToDirsResponse{ErrorCode: e} }),
		keyUpdateRaftVoter: fromNode(n, func(q *wire.UpdateRaftVoterRequest) int32 { return q.VoterId },
			func(e int16, _ *string) wire.Message { return &wire.UpdateRaftVoterResponse{ErrorCode: e} }),
		keyFetchSnapshot: await(func(_ context.Context, c *rpc.Call, q *wire.FetchSnapshotRequest, _ *rpc.Reply) wire.Message {
			if err := n.trust(c); err != nil {
				return &wire.FetchSnapshotResponse{ErrorCode: int16(code.Of(err))}
			}
			if q.ClusterId != nil && *q.ClusterId != d.ClusterID {
				return &wire.FetchSnapshotResponse{ErrorCode: int16(code.InconsistentClusterId)}
			}
			if d.MetadataLog == nil {
				return &wire.FetchSnapshotResponse{ErrorCode: int16(code.NotLeaderOrFollower)}
			}
			return d.MetadataLog.FetchSnapshot(q)
		}),
	} {
		known, _ := wire.APIOf(key)
		errors.names[key] = known.Name
		table[key] = &rpc.API{Key: key, Name: known.Name, Min: known.Min, Max: known.Max, Handle: h.counting(errors, nil), Blocks: h.waits}
	}
	return table
}

// fromNode makes a handler for requests that a node sends to the controller in its own name. who returns the node's id, and
// failed the response with an error.
func fromNode[T any, Q request[T]](n *nodeAPIs, who func(q Q) int32, failed func(e int16, message *string) wire.Message) handler {
	return await(func(ctx context.Context, c *rpc.Call, q Q, _ *rpc.Reply) wire.Message {
		if err := n.trust(c); err != nil {
			return failed(n.failure(err))
		}
		response, _, err := n.quorum.Ask(ctx, controller.Asker{Version: c.Header.Version, Broker: who(q)}, q)
		if err != nil {
			return failed(n.failure(err))
		}
		return response
	})
}

// envelope answers a request that another node forwards (KIP-590). That node has checked what the client may do.
func (n *nodeAPIs) envelope(ctx context.Context, c *rpc.Call, e *wire.EnvelopeRequest, _ *rpc.Reply) wire.Message {
	if err := n.trust(c); err != nil {
		return controller.SealResponse(0, 0, nil, 0, err)
	}
	q, by, err := controller.Unseal(n.clusterID, e)
	if err != nil {
		return controller.SealResponse(0, 0, nil, 0, err)
	}
	response, at, err := n.quorum.Ask(ctx, by, q)
	return controller.SealResponse(q.Key(), by.Version, response, at, err)
}

// trust returns CLUSTER_AUTHORIZATION_FAILED if the caller is not a node of this cluster.
func (n *nodeAPIs) trust(c *rpc.Call) error {
	if n.isNode(c) {
		return nil
	}
	n.log.Warn("refused a request that only nodes of the cluster may send", "event", "node_request_refused", "api_key", c.Header.Key, "listener", c.Conn.Listener, "remote", c.Conn.Remote, "principal", c.Conn.Principal.String())
	return code.Errorf(code.ClusterAuthorizationFailed, "%s is not a node of this cluster. With TLS, nodes are the principals in super.users. Without it, they are those that connect to a listener which clients do not use: name one in inter.broker.listener.name or controller.listener.names.", c.Conn.Principal)
}

// lookupForNodes returns an API that only nodes call, or nil if it is not served on that listener.
func (b *Broker) lookupForNodes(listener string, key int16) *rpc.API {
	table, i := b.nodes, int(key)
	if key >= wire.FirstPrivate {
		table, i = b.private, i-wire.FirstPrivate
	}
	// Meet is also a probe of brokers, whose other listeners the controller may not know, and only brokers
	// coordinate transactions, take restore points and have replicas.
	betweenBrokers := key == keyMeet || key == keyFind || key == keyStep || key == keyRead
	if i < 0 || i >= len(table) || !b.forNodes(listener) && (!betweenBrokers || listener != b.interBroker) {
		return nil
	}
	return table[i]
}

// forNodes reports whether nodes call each other on a listener: one for controllers, or the one between brokers if there
// is none for controllers.
func (b *Broker) forNodes(listener string) bool {
	if len(b.controllerListeners) == 0 {
		return listener == b.interBroker
	}
	return slices.Contains(b.controllerListeners, listener)
}

// Greeter is the table of a node that has no cluster yet: it serves only Meet. It implements rpc.Table.
type Greeter struct{ meet *rpc.API }

// NewGreeter returns a table that answers Meet to nodes with the given function, which must not wait.
func NewGreeter(nodes auth.Nodes, log *slog.Logger, meet func(q *wire.MeetRequest) *wire.MeetResponse) *Greeter {
	return &Greeter{privateTable(&Deps{Authorizer: auth.Open{}, Nodes: nodes, Logger: log, Meet: meet})[keyMeet-wire.FirstPrivate]}
}

// Lookup implements rpc.Table.
func (g *Greeter) Lookup(_ string, key int16) *rpc.API {
	if key != keyMeet {
		return nil
	}
	return g.meet
}
