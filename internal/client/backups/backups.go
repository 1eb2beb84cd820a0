// Package backups takes, lists, verifies and deletes restore points, and asks the brokers to restore one. Package
// restore does the rest of a restore.
package backups

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// pollInterval is the pause between two queries about something that takes time.
const pollInterval = 100 * time.Millisecond

// Status says how far the cluster's points have come, which needs describe on the cluster. It fails with
// [failure.CodeNotHere] if the cluster has no store, or is Apache Kafka or an older release.
func Status(ctx context.Context, cl *client.Client) (*points.Status, error) {
	answer, err := ask(ctx, cl, points.Query{Status: true}, "could not read the state of the restore points")
	if err != nil {
		return nil, err
	}
	return answer.Status, nil
}

// Unsupported reports whether an error of this package says that the cluster cannot have points.
func Unsupported(err error) bool { return err != nil && failure.From(err).Code == failure.CodeNotHere }

// ask returns an answer that has the part that the query asks for. what says what has failed otherwise.
func ask(ctx context.Context, cl *client.Client, q points.Query, what string) (*points.Answer, error) {
	r, err := client.Persist(ctx, cl, func() (reply, error) { return send(ctx, cl, q) })
	if err != nil {
		return nil, failure.Wrap(err, "%s", what)
	}
	if r.refusal != nil {
		return nil, r.failure(q, what)
	}

	answer := new(points.Answer)
	found := false
	r.tags.Each(func(tag uint32, text []byte) {
		if tag == tagged.Points {
			found = true
			err = json.Unmarshal(text, answer)
		}
	})

	switch {
	case err != nil:
		return nil, failure.Wrap(err, "%s", what)
	case !found || !answers(answer, q):
		return nil, &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster has no restore points",
			Why:  "the broker is Apache Kafka",
		}
	}
	return answer, nil
}

// reply is what the responses to both requests have in common.
type reply struct {
	tags    *kmsg.Tags
	refusal error
	message string
}

// send chooses the request that needs the fewest rights.
func send(ctx context.Context, cl *client.Client, q points.Query) (reply, error) {
	text, err := json.Marshal(q)
	if err == nil {
		err = tagged.CheckQuery(text)
	}
	if err != nil {
		return reply{}, err
	}
	timeout := cl.Timeout / 10 * 9 // so that the broker can still say why
	timeoutMs := int32(min(timeout.Milliseconds(), math.MaxInt32))

	if q.Status || q.List != nil && q.List.Cluster == "" {
		request := kmsg.NewPtrListPartitionReassignmentsRequest()
		request.TimeoutMillis = timeoutMs
		request.Topics = []kmsg.ListPartitionReassignmentsRequestTopic{} // not nil, which would ask for all
		request.UnknownTags.Set(tagged.Points, text)

		response, err := request.RequestWith(ctx, cl)
		if err != nil {
			return reply{}, err
		}
		return reply{&response.UnknownTags, kerr.ErrorForCode(response.ErrorCode), client.Deref(response.ErrorMessage)}, nil
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.TimeoutMillis = timeoutMs
	request.UnknownTags.Set(tagged.Points, text)

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return reply{}, err
	}
	return reply{&response.UnknownTags, kerr.ErrorForCode(response.ErrorCode), client.Deref(response.ErrorMessage)}, nil
}

func (r reply) failure(q points.Query, what string) *failure.Error {
	switch {
	case errors.Is(r.refusal, kerr.InvalidConfig) && q.Restore == nil: // a restore may have an invalid configuration
		return &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster has no store for restore points",
			Why:  r.message,
			Try: "start the brokers with remote.log.storage.system.enable=true and the rsm.config keys, " +
				"or klamm dev --tier DIR",
		}
	case errors.Is(r.refusal, kerr.PolicyViolation):
		return &failure.Error{Code: failure.CodeRefused, What: what, Why: r.message}
	case errors.Is(r.refusal, kerr.KafkaStorageError):
		return &failure.Error{Code: failure.CodeBroker, What: what, Why: r.message, Try: "klamm doctor"}
	}
	return failure.Refusal(r.refusal, r.message, "%s", what)
}

// answers reports whether an answer has the part that its query asks for.
func answers(a *points.Answer, q points.Query) bool {
	switch {
	case q.Status:
		return a.Status != nil
	case q.List != nil:
		return a.Listing != nil
	case q.Create != nil:
		return a.Creation != nil
	case q.Verify != nil:
		return a.Verification != nil
	case q.Restore != nil:
		return a.Plan != nil
	}
	return true
}

// mayPass reports whether a query that has failed may succeed later, as after the loss of a broker.
func mayPass(err error) bool {
	switch failure.From(err).Code {
	case failure.CodeNotHere, failure.CodeRefused, failure.CodeAuth, failure.CodeNotFound, failure.CodeUsage:
		return false
	}
	return true
}
