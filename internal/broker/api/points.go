package api

import (
	"context"
	"errors"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// RestorePoints takes restore points, and restores from them.
type RestorePoints interface {
	// Answer answers a client.
	Answer(context.Context, *points.Query) (*points.Answer, error)
	// Serve answers another broker.
	Serve(context.Context, *wire.BackupStepRequest) *wire.BackupStepResponse
}

// describePoints answers a client that may describe the cluster.
func (api *storeAPI) describePoints(ctx context.Context, text []byte, timeoutMs int32) wire.Message {
	a := &wire.ListPartitionReassignmentsResponse{}
	tags, err := api.answerPoints(ctx, text, timeoutMs, func(q *points.Query) answerFunc {
		if q.Status || q.List != nil && q.List.Cluster == "" {
			return api.answerAny
		}
		return nil
	})
	a.Tags = tags
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
	}
	return a
}

// alterPoints answers any query about restore points.
func (api *storeAPI) alterPoints(ctx context.Context, c *rpc.Call, text []byte, timeoutMs int32) wire.Message {
	a := &wire.AlterPartitionReassignmentsResponse{}
	mayCreate := api.sees(c, auth.Create, auth.Cluster, auth.ClusterName)
	if !mayCreate && !api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		a.ErrorCode = int16(code.ClusterAuthorizationFailed)
		return a
	}

	tags, err := api.answerPoints(ctx, text, timeoutMs, func(q *points.Query) answerFunc {
		switch {
		case !api.sees(c, auth.Alter, auth.Cluster, auth.ClusterName) && isOrdinary(q):
			return api.answerOrdinary(c)
		case api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName):
			return api.answerAny
		}
		return nil
	})
	a.Tags = tags
	if err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
	}
	return a
}

func (api *storeAPI) answerAny(ctx context.Context, q *points.Query) (*points.Answer, error) {
	return api.points.Answer(ctx, q)
}

// answerPoints answers a points.Query. permit returns how to answer it, or nil if the client may not ask that.
func (api *storeAPI) answerPoints(
	ctx context.Context, text []byte, timeoutMs int32, permit func(*points.Query) answerFunc,
) (*wire.Tags, error) {
	var q points.Query
	if err := decodeStoreQuery(text, &q); err != nil {
		return nil, err
	}

	answerOf := permit(&q)
	if answerOf == nil {
		return nil, code.ClusterAuthorizationFailed
	}
	if api.points == nil {
		return nil, code.Errorf(code.InvalidConfig, "broker %d has no store", api.nodeID)
	}

	ctx, cancel := context.WithTimeout(ctx, min(time.Duration(timeoutMs)*time.Millisecond, maxCatalogTime))
	defer cancel()
	answer, err := answerOf(ctx, &q)
	switch {
	case err == nil:
		return ownTag(tagged.Points, answer), nil
	case ctx.Err() != nil:
		return nil, code.Errorf(code.RequestTimedOut, "%v", err)
	case errors.Is(err, code.InvalidConfig) && code.Message(err) != nil: // which would say that there is no store
		return nil, code.Errorf(code.InvalidRequest, "%s", *code.Message(err))
	case code.Of(err) != code.UnknownServerError:
		return nil, err
	}
	return nil, code.Errorf(code.KafkaStorageError, "%v", err)
}
