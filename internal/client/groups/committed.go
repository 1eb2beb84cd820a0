package groups

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
)

// WithoutCommitted returns the spans that have only aborted records and markers. All spans of a partition must have
// the same end. It returns none if it cannot read them in time.
func WithoutCommitted(ctx context.Context, cl *client.Client, spans []records.Span) map[records.Span]bool {
	first, complete := (&cluster{cl: cl}).times(ctx, slices.Clone(spans), records.ReadOptions{Committed: true})
	if !complete {
		return nil
	}

	without := map[records.Span]bool{}
	for _, s := range spans {
		if _, found := first(Partition{s.Topic, s.Partition}, s.Start); !found {
			without[s] = true
		}
	}

	return without
}
