package topics

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Grow sets the number of partitions of topics. With dry, the broker only checks the request. It returns a failure for
// each topic that was refused.
func Grow(ctx context.Context, cl *client.Client, details []kadm.TopicDetail, to int, dry bool) map[string]*failure.Error {
	fails := map[string]*failure.Error{}
	if len(details) == 0 {
		return fails
	}
	update := cl.Admin.UpdatePartitions
	if dry {
		update = cl.Admin.ValidateUpdatePartitions
	}
	res, err := update(ctx, to, client.TopicNames(details)...)
	wanted := map[string]int{}
	for _, t := range details {
		r, ok := res[t.Topic]
		switch {
		case err != nil:
			fails[t.Topic] = failure.Wrap(err, "could not add partitions to topic %s", t.Topic)
		case ok && r.Err != nil:
			fails[t.Topic] = failure.Refusal(r.Err, r.ErrMessage, "could not add partitions to topic %s", t.Topic)
		case !dry:
			wanted[t.Topic] = to
		}
	}
	Settle(ctx, cl, wanted)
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
