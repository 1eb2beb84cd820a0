package topics

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
)

// CreateOptions configure Create.
type CreateOptions struct {
	// DryRun makes the broker only check the request.
	DryRun bool
	// Exists is called for each topic that exists already. If it is nil, such a topic is a failure.
	Exists func(name string)
}

// Create creates topics, and waits a moment until a broker knows them. It returns those that were created, and a failure for each
// other one.
func (n Spec) Create(ctx context.Context, cl *client.Client, names []string, o CreateOptions) ([]Summary, []*failure.Error, error) {
	req := n.Request(names...)
	req.TimeoutMillis, req.ValidateOnly = int32(min(cl.Timeout.Milliseconds(), 15_000)), o.DryRun
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not create the topics")
	}
	slices.SortStableFunc(resp.Topics, func(x, y kmsg.CreateTopicsResponseTopic) int {
		return slices.Index(names, x.Topic) - slices.Index(names, y.Topic)
	})
	var done []Summary
	var fails []*failure.Error
	for _, t := range resp.Topics {
		err := kerr.ErrorForCode(t.ErrorCode)
		switch {
		case err == nil:
			done = append(done, Summary{Name: t.Topic, TopicID: IDText(t.TopicID), Partitions: int(t.NumPartitions), Replicas: int(t.ReplicationFactor)})
		case errors.Is(err, kerr.TopicAlreadyExists) && o.Exists != nil:
			o.Exists(t.Topic)
		default:
			f := failure.Refusal(err, client.Deref(t.ErrorMessage), "could not create topic %s", t.Topic)
			switch {
			case errors.Is(err, kerr.TopicAlreadyExists):
				f.What, f.Why, f.Try = fmt.Sprintf("topic %s exists already", t.Topic), "", "klamm topic describe "+t.Topic
			case errors.Is(err, kerr.InvalidConfig):
				n.suggest(ctx, cl, f)
			}
			fails = append(fails, f)
		}
	}
	if !o.DryRun {
		Settle(ctx, cl, PartitionCounts(done))
	}
	return done, fails, nil
}

// suggest adds the most similar key to the failure for an unknown configuration key. It takes the keys from any topic.
func (n Spec) suggest(ctx context.Context, cl *client.Client, f *failure.Error) {
	f.Code = failure.CodeConfig
	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil || len(topics) == 0 {
		return
	}
	name := topics.Names()[0]
	of := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}})[name]
	for k := range n.Configs {
		if _, ok := of.Row(k); !ok && of.Err == nil {
			f.Try = of.Unknown("topic", k).Try
		}
	}
}
