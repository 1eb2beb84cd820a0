package controller

import (
	"encoding/json"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// failoverStep decides on a mirroring.Query. The response is a *wire.AlterPartitionReassignmentsResponse.
func failoverStep(text []byte) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		recs, results, err := decideFailoverStep(img, env, text)
		if err != nil {
			return nil, &wire.AlterPartitionReassignmentsResponse{
				ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err),
			}, nil
		}

		answer, err := json.Marshal(mirroring.Answer{Results: results})
		if err != nil {
			return nil, nil, err
		}
		return recs, &wire.AlterPartitionReassignmentsResponse{Tags: wire.OneTag(tagged.Standby, answer)}, nil
	}
}

func decideFailoverStep(img *metadata.Image, env *Env, text []byte) ([]metadata.Record, []mirroring.Result, error) {
	var q mirroring.Query
	switch err := json.Unmarshal(text, &q); {
	case err != nil:
		return nil, nil, code.Errorf(code.InvalidRequest, "The step of a failover cannot be read: %v.", err)
	case q.Incarnation != "":
		recs, err := beginIncarnation(img, env, q.Incarnation)
		return recs, nil, err
	case len(q.Truncate) == 0 || len(q.Truncate) > mirroring.MaxTargets || q.Mirror == "":
		return nil, nil, code.Errorf(code.InvalidRequest, "A truncation needs a mirror, and 1 to %d partitions.",
			mirroring.MaxTargets)
	}

	recs, results := truncate(img, env, &q)
	return recs, results, nil
}
