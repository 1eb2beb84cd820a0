package api

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// erasureAPI answers the queries in the field tagged.Erasures of DeleteRecords.
type erasureAPI struct {
	permissions
	failures
	controller *controllerClient
	// problem returns why this broker has not done its part of an erasure. It may be nil.
	problem func(erasing.ID) error
	mirrors erasingMirrors
}

func (api *erasureAPI) answer(ctx context.Context, c *rpc.Call, text []byte, timeoutMs int32) wire.Message {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
	defer cancel()

	var answer erasing.Answer
	if err := api.fill(ctx, c, text, &answer); err != nil {
		errorCode, message := api.failure(err)
		answer = erasing.Answer{ErrorCode: errorCode}
		if message != nil {
			answer.ErrorMessage = *message
		}
	}
	return &wire.DeleteRecordsResponse{Tags: ownTag(tagged.Erasures, answer)}
}

func (api *erasureAPI) fill(ctx context.Context, c *rpc.Call, text []byte, answer *erasing.Answer) error {
	var q erasing.Query
	if err := json.Unmarshal(text, &q); err != nil {
		return code.Errorf(code.InvalidRequest, "the query about erasures cannot be read: %v", err)
	}

	switch {
	case q.Erase != nil:
		return api.erase(ctx, c, q.Erase, answer)
	case q.Check != nil:
		return api.check(c, q.Check.TopicID, q.Check.Size)
	case q.List != nil:
		if m := q.List.Mirror; m != nil && api.sees(c, auth.Describe, auth.Cluster, auth.ClusterName) {
			api.mirrors.note(*m, time.Now())
		}
		if api.list(c, q.List, answer); len(answer.Erasures) > 0 {
			answer.Mirrors = api.mirrors.list(time.Now())
		}
		return nil
	}
	return code.Errorf(code.InvalidRequest, "this broker does not know that query about erasures")
}

// check returns why the caller cannot erase that many records in a topic.
func (api *erasureAPI) check(c *rpc.Call, id points.UUID, size int) error {
	image := api.controller.feed.Image()
	topic := image.TopicByID(wire.UUID(id))
	if topic != nil && !api.writesAsMirror(c, image, topic.Name) && !api.allowed(c, auth.Delete, auth.Topic, topic.Name) {
		return code.Errorf(code.TopicAuthorizationFailed, "Erasing records needs delete on the topic.")
	}
	return controller.CheckErasure(image, topic, size)
}

// writesAsMirror reports whether the caller has the rights with which a mirror writes a topic. Those can move its start, so they
// delete records anyway. They count after a promotion too, since an erasure may arrive late.
func (api *erasureAPI) writesAsMirror(c *rpc.Call, image *metadata.Image, topic string) bool {
	configs := image.Config(metadata.TopicResource, topic)
	isCopy := mirroring.Name(configs) != "" || configs[mirroring.KeySourceIDs] != ""

	may := func(op auth.Operation) bool { return api.sees(c, op, auth.Topic, topic) }
	return isCopy && may(auth.Write) && may(auth.Alter) && may(auth.AlterConfigs)
}

func (api *erasureAPI) erase(ctx context.Context, c *rpc.Call, r *erasing.Request, answer *erasing.Answer) error {
	// The controller checks the size, because it knows whether it has accepted the request before.
	if err := api.check(c, r.TopicID, 0); err != nil {
		return err
	}

	command, err := json.Marshal(erasing.Command{Erase: r})
	if err != nil {
		return err
	}
	response, err := api.controller.ask(ctx, c, &wire.AlterErasureRequest{Command: command})
	if err != nil {
		return err
	}

	image := api.controller.feed.Image()
	answer.Latest, answer.Forgotten = image.LatestErasure(), image.ForgottenErasure()
	if e := image.Erasure(erasing.ID(response.(*wire.AlterErasureResponse).Erasure)); e != nil {
		answer.Erasures = append(answer.Erasures, api.describe(image, image.ErasureIndex(), e))
	}
	return nil
}

func (api *erasureAPI) list(c *rpc.Call, f *erasing.Filter, answer *erasing.Answer) {
	image := api.controller.feed.Image()
	answer.Latest, answer.Forgotten = image.LatestErasure(), image.ForgottenErasure()

	isOperator := api.sees(c, auth.Describe, auth.Cluster, auth.ClusterName)

	slices.Sort(f.Topics)
	index, records := image.ErasureIndex(), 0
	for e := range image.Erasures() {
		if e.ID <= f.After || f.Pending && e.Done() || f.Request != "" && f.Request != e.Request {
			continue
		}

		s := api.describe(image, index, e)
		name := s.CurrentName()
		if _, named := slices.BinarySearch(f.Topics, name); len(f.Topics) > 0 && !named {
			continue
		}

		// The digests of keys would let anybody confirm a guessed key.
		mayRead := api.sees(c, auth.Read, auth.Topic, name)
		mayList := mayRead || api.sees(c, auth.Delete, auth.Topic, name) ||
			isOperator && api.sees(c, auth.Describe, auth.Topic, name)
		if !mayList {
			continue
		}
		if f.WithRecords && mayRead {
			s.Parts = e.Parts
			records += erasure.Size(e.Parts)
		}

		answer.Erasures = append(answer.Erasures, s)
		if records >= erasing.MaxRecords {
			answer.More = e.ID < answer.Latest
			return
		}
	}
}

// describe returns the status of an erasure, without its records.
func (api *erasureAPI) describe(image *metadata.Image, index metadata.ErasureIndex, e *erasing.Erasure) erasing.Status {
	s := erasing.Status{Erasure: *e, Count: erasure.Count(e.Parts), Waits: index.Waits(e)}
	s.Parts = nil

	if topic := index.Topic(e); topic != nil {
		s.Name, s.TopicID = topic.Name, points.UUID(topic.ID)
		if deleted := image.DeletedTopic(topic.ID); deleted != nil {
			s.RestorableUntil = deleted.Until
		}
	}

	if api.problem != nil && !e.Done() {
		if err := api.problem(e.ID); err != nil {
			s.Problem = err.Error()
		}
	}
	return s
}
