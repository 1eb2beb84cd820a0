package records

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Offline lists the partitions that a read has left out because they have no leader.
type Offline []kadm.Partition

// String names the partitions in a sentence.
func (o Offline) String() string {
	names := client.Map(o, func(p kadm.Partition) string { return fmt.Sprintf("%s/%d", p.Topic, p.Partition) })
	return fmt.Sprintf("%s %s %s no leader", humanize.Pick(len(o), "partition", "partitions"),
		humanize.List(names), humanize.Pick(len(o), "has", "have"))
}

// Failure returns the failure for a result that lacks the partitions, or nil if there are none.
func (o Offline) Failure() error {
	if len(o) == 0 {
		return nil
	}

	return &failure.Error{
		Code: failure.CodePartly,
		What: "the records of " + humanize.Count(len(o), "partition") + " could not be read",
		Why:  o.String(),
		Try:  fmt.Sprintf("klamm explain %s:%d", o[0].Topic, o[0].Partition),
	}
}

// Grow returns a ReadOptions.Grow that begins each of the partitions at a point once it has a leader again. Other partitions
// come from others.
func (o Offline) Grow(cl *client.Client, from Point, committed bool, others GrowFunc) GrowFunc {
	waiting := slices.Clone(o)
	return func(ctx context.Context) ([]Span, error) {
		spans, err := others(ctx)
		if err != nil {
			return nil, err
		}
		spans = slices.DeleteFunc(spans, func(s Span) bool { return slices.Contains(o, s.key()) })

		waiting = slices.DeleteFunc(waiting, func(p kadm.Partition) bool {
			// After an error, the next call tries again.
			back, _, _ := ResolveOnline(ctx, cl, []string{p.Topic}, []int32{p.Partition}, Range{From: from}, committed)
			spans = append(spans, back...)
			return len(back) > 0
		})
		return spans, nil
	}
}
