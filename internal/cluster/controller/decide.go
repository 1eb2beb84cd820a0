package controller

import (
	"reflect"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Decision looks at the image and returns the records that change it in one step, or none, and the
// response. Errors that the response has a place for are in it; err is for the others, and then there
// are no records.
type Decision func(img *metadata.Image, env *Env) (recs []metadata.Record, response wire.Message, err error)

// Asker is who asks the controller.
type Asker struct {
	// Version is the version of the request.
	Version int16
	// Broker is the broker that asks, for itself or for a client; AnyReceiver when a client asks the
	// controller directly.
	Broker int32
	// Principal, ClientID and Address are the client's, for the log; empty when a broker asks for itself.
	Principal, ClientID, Address string
}

// Decide returns the decision on a request. The decision has its own copy of the request, so the
// buffers behind q can be reused. The error is UNSUPPORTED_VERSION for a request that the controller
// does not decide on, and INVALID_REQUEST for one that could not be sent to another node.
func Decide(q wire.Message, by Asker) (Decision, error) {
	q, err := clone(q, by.Version)
	if err != nil {
		return nil, err
	}
	switch q := q.(type) {
	case *wire.AllocateProducerIdsRequest:
		return allocateProducerIDs(q), nil
	case *wire.AlterBackupRequest:
		return alterBackup(q), nil
	case *wire.AlterClientQuotasRequest:
		return alterClientQuotas(q), nil
	case *wire.AlterConfigsRequest:
		return alterConfigs(q, by.Broker), nil
	case *wire.AlterErasureRequest:
		return alterErasure(q, by), nil
	case *wire.AlterPartitionReassignmentsRequest:
		if query, ok := q.Tags.Field(tagged.Standby); ok {
			return failoverStep(query), nil
		}
		return alterPartitionReassignments(q), nil
	case *wire.AlterPartitionRequest:
		if reports, ok := q.ReplicaReports(); ok {
			return reportReplicas(q, reports), nil
		}
		return alterPartition(q, by.Version), nil
	case *wire.AlterTierRequest:
		return alterTier(q), nil
	case *wire.AlterUserScramCredentialsRequest:
		return alterUserScramCredentials(q), nil
	case *wire.AssignReplicasToDirsRequest:
		return assignReplicasToDirs(q), nil
	case *wire.BrokerHeartbeatRequest:
		return brokerHeartbeat(q), nil
	case *wire.BrokerRegistrationRequest:
		return registerBroker(q), nil
	case *wire.ControllerRegistrationRequest:
		return registerController(q), nil
	case *wire.CreateAclsRequest:
		return createACLs(q), nil
	case *wire.CreateDelegationTokenRequest:
		return createDelegationToken(q, by.Principal), nil
	case *wire.CreatePartitionsRequest:
		return decidePartitions(q, by), nil
	case *wire.CreateTopicsRequest:
		return createTopics(q, by), nil
	case *wire.DeleteAclsRequest:
		return deleteACLs(q), nil
	case *wire.DeleteTopicsRequest:
		return deleteTopics(q, by), nil
	case *wire.ElectLeadersRequest:
		return electLeaders(q), nil
	case *wire.ExpireDelegationTokenRequest:
		return expireDelegationToken(q, by.Principal), nil
	case *wire.IncrementalAlterConfigsRequest:
		return incrementalAlterConfigs(q, by.Broker), nil
	case *wire.RenewDelegationTokenRequest:
		return renewDelegationToken(q, by.Principal), nil
	case *wire.ReportTeamsRequest:
		return reportTeams(q), nil
	case *wire.UnregisterBrokerRequest:
		return unregisterBroker(q), nil
	case *wire.UnregisterControllerRequest:
		return unregisterController(q), nil
	case *wire.UpdateFeaturesRequest:
		return updateFeatures(q, by.Version), nil
	}
	return nil, code.Errorf(code.UnsupportedVersion, "The controller does not decide on requests of type %d.", q.Key())
}

// clone copies a request by way of its bytes, as if it had come from another node.
func clone(q wire.Message, version int16) (wire.Message, error) {
	if lo, hi := q.Versions(); version < lo || version > hi {
		return nil, code.Errorf(code.UnsupportedVersion, "Version %d of request type %d is unknown; this node knows %d to %d.", version, q.Key(), lo, hi)
	}
	c := reflect.New(reflect.TypeOf(q).Elem()).Interface().(wire.Message)
	d := wire.NewRequestDecoder(q.Append(nil, version))
	if c.Decode(&d, version); d.Done() != nil {
		return nil, code.Errorf(code.InvalidRequest, "The request cannot be encoded: %v.", d.Done())
	}
	return c, nil
}
