package topics

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Grow sets the number of partitions of topics. If that is a multiple of the old one, Klamm keeps the order of their keys.
// With dry, the broker only checks the request. It returns a failure for each topic that was refused.
func Grow(ctx context.Context, cl *client.Client, details []kadm.TopicDetail, to int, dry bool) map[string]*failure.Error {
	if len(details) == 0 {
		return nil
	}

	q := newPartitionsRequest(cl, growth.KeepOrder, client.TopicNames(details), to)
	q.ValidateOnly = dry
	fails := askForPartitions(ctx, cl, q, "could not add partitions to topic %s")

	wanted := map[string]int{}
	for _, t := range details {
		if fails[t.Topic] == nil && !dry {
			wanted[t.Topic] = to
		}
	}
	Settle(ctx, cl, wanted)
	return fails
}

func newPartitionsRequest(cl *client.Client, action growth.Action, names []string, count int) *kmsg.CreatePartitionsRequest {
	const longestTimeout = 15 * time.Second

	q := kmsg.NewPtrCreatePartitionsRequest()
	q.TimeoutMillis = int32(min(cl.Timeout, longestTimeout).Milliseconds())
	q.UnknownTags.Set(tagged.Growth, []byte(action))
	for _, name := range names {
		q.Topics = append(q.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(min(count, math.MaxInt32))})
	}
	return q
}

// askForPartitions returns a failure for each topic that was refused. format says what has failed, with the topic's name.
func askForPartitions(
	ctx context.Context, cl *client.Client, q *kmsg.CreatePartitionsRequest, format string,
) map[string]*failure.Error {
	fails := map[string]*failure.Error{}

	response, err := q.RequestWith(ctx, cl)
	if err != nil {
		for _, t := range q.Topics {
			fails[t.Topic] = failure.Wrap(err, format, t.Topic)
		}
		return fails
	}

	for _, t := range response.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			fails[t.Topic] = failure.Refusal(err, client.Deref(t.ErrorMessage), format, t.Topic)
		}
	}
	return fails
}

// TooFew returns the failure for a number of partitions that is too small.
func TooFew(t kadm.TopicDetail, want int) *failure.Error {
	return &failure.Error{
		Code: failure.CodeBroker, What: fmt.Sprintf("topic %s has %s, which cannot be reduced to %d", t.Topic,
			humanize.Count(len(t.Partitions), "partition"), want),
		Why: "removing partitions would delete their records", Try: fmt.Sprintf("klamm topic clone %s NEW -p %d", t.Topic, want),
	}
}
