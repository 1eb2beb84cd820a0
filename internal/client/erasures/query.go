// Package erasures erases records, and says what still has a copy of them. [Find] turns a selection into a [Plan] with
// offsets, [Plan.Apply] hands that to the cluster, and [Progress] reports on it.
//
// No error and no result has a key or a value, except for the preview in a Plan: they may be the personal data that is to go.
package erasures

import (
	"context"
	"encoding/json"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Unsupported reports whether an error says that the cluster is Apache Kafka, or an earlier release.
func Unsupported(err error) bool { return err != nil && failure.From(err).Code == failure.CodeNotHere }

// LeavesGaps reports whether any topic of a cluster may have offsets without records, because the cluster can erase. Its
// list of erasures does not tell: it forgets them, and gaps also come with imports, mirrors and restores.
func LeavesGaps(ctx context.Context, cl *client.Client) bool {
	_, err := askAny(ctx, cl, erasing.Query{List: &erasing.Filter{After: math.MaxInt64}})
	return !Unsupported(err)
}

// ask sends a query to a broker.
func ask(ctx context.Context, cl *client.Client, broker int32, q erasing.Query) (*erasing.Answer, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}

	request := kmsg.NewPtrDeleteRecordsRequest()
	request.TimeoutMillis = int32(cl.Timeout.Milliseconds())
	request.UnknownTags.Set(tagged.Erasures, text)

	response, err := cl.AskBroker(ctx, broker, request)
	if err != nil {
		return nil, err
	}

	var encoded []byte
	response.(*kmsg.DeleteRecordsResponse).UnknownTags.Each(func(id uint32, data []byte) {
		if id == tagged.Erasures {
			encoded = data
		}
	})
	if encoded == nil {
		return nil, &failure.Error{
			Code: failure.CodeNotHere,
			What: "this cluster cannot erase records",
			Why:  fmt.Sprintf("broker %d is Apache Kafka, or an earlier release of Klamm", broker),
			Try:  "upgrade all nodes and run klamm cluster upgrade, or copy the other records with klamm topic replay",
		}
	}

	answer := new(erasing.Answer)
	if err := json.Unmarshal(encoded, answer); err != nil {
		return nil, fmt.Errorf("broker %d has sent a malformed answer: %w", broker, err)
	}
	if answer.ErrorCode != 0 {
		return nil, failure.OfCode(answer.ErrorCode, &answer.ErrorMessage)
	}
	return answer, nil
}

// askAny sends a query to the brokers in turn until one answers or refuses it. Each query can be repeated.
func askAny(ctx context.Context, cl *client.Client, q erasing.Query) (answer *erasing.Answer, err error) {
	brokers, err := brokersOf(ctx, cl)
	for _, broker := range brokers {
		if answer, err = ask(ctx, cl, broker, q); err == nil || !isTransient(err) || ctx.Err() != nil {
			break
		}
	}
	return answer, err
}

func isTransient(err error) bool {
	code := failure.From(err).Code
	return code == failure.CodeUnreachable || code == failure.CodeTimeout
}

// brokersOf returns the brokers that serve clients. There is at least one.
func brokersOf(ctx context.Context, cl *client.Client) ([]int32, error) {
	m, err := client.Persist(ctx, cl, func() (*kmsg.MetadataResponse, error) {
		q := kmsg.NewPtrMetadataRequest()
		q.Topics = []kmsg.MetadataRequestTopic{}
		return q.RequestWith(ctx, cl)
	})
	if err != nil {
		return nil, err
	}
	if len(m.Brokers) == 0 {
		return nil, &failure.Error{Code: failure.CodeUnreachable, What: "no broker is ready", Try: failure.TryHealth}
	}
	return client.Map(m.Brokers, func(b kmsg.MetadataResponseBroker) int32 { return b.NodeID }), nil
}

// List returns the erasures that a filter selects, as one broker knows them.
func List(ctx context.Context, cl *client.Client, f erasing.Filter) (*erasing.Answer, error) {
	all := new(erasing.Answer)
	for more := true; more; {
		answer, err := askAny(ctx, cl, erasing.Query{List: &f})
		if err != nil {
			return nil, failure.Wrap(err, "could not list the erasures")
		}

		answer.Erasures = append(all.Erasures, answer.Erasures...)
		if all, more = answer, answer.More; more {
			f.After = all.Erasures[len(all.Erasures)-1].ID
		}
	}
	return all, nil
}

// Submit has the controller accept the erasure of some parts, which are sorted by partition, and returns the last id. It can be
// repeated with the same arguments.
func Submit(
	ctx context.Context, cl *client.Client, request string, topic [16]byte, parts []erasure.Part,
) (last erasing.ID, err error) {
	for _, some := range erasing.Split(parts) {
		r := &erasing.Request{Name: request, TopicID: points.UUID(topic), Parts: some}
		answer, err := askAny(ctx, cl, erasing.Query{Erase: r})
		if err != nil {
			return last, err
		}
		last = answer.Latest
		if len(answer.Erasures) > 0 {
			last = answer.Erasures[0].ID
		}
	}
	return last, nil
}
