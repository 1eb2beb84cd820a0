package records

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// Offline lists the partitions that a read has left out because they have no leader.
type Offline []kadm.Partition

// electionWait is how long a read waits before it looks for dead leaders, and again before it gives up on them. A quorum that
// has only lost its leader has elected another by then.
const electionWait = time.Second

// ResolveOnline is like Resolve, but leaves out the partitions that have no leader instead of waiting for them. It also
// leaves out those whose leader is dead while no controller can replace it.
func ResolveOnline(
	ctx context.Context, cl *client.Client, topics []string, partitions []int32, r Range, committed bool,
) ([]Span, Offline, error) {
	details, err := client.Persist(ctx, cl, func() (kadm.TopicDetails, error) { return LookUp(ctx, cl, topics) })
	if err != nil {
		return nil, nil, err
	}

	for {
		spans, offline, err := selectSpans(details, topics, partitions)
		if err != nil {
			return nil, nil, err
		}

		spans = slices.DeleteFunc(spans, func(s Span) bool { return slices.Contains(offline, s.key()) })
		leaders := client.Map(spans, func(s Span) int32 { return details[s.Topic].Partitions[s.Partition].Leader })

		attempt, stop := context.WithCancel(ctx)
		var dead []int32
		var watching sync.WaitGroup
		watching.Go(func() {
			dead = awaitStranded(attempt, cl, leaders)
			stop()
		})
		spans, err = resolve(attempt, cl, spans, r, committed)
		stop()
		watching.Wait()

		if err == nil || len(dead) == 0 {
			return spans, offline, err
		}
		client.DropLeaders(dead, details.Sorted()...)
	}
}

// awaitStranded returns the stranded brokers once one of the leaders has been among them twice in a row, or nil when ctx ends.
func awaitStranded(ctx context.Context, cl *client.Client, leaders []int32) []int32 {
	isLeader := func(broker int32) bool { return slices.Contains(leaders, broker) }

	suspected := false
	for pause := electionWait; client.Sleep(ctx, pause); {
		dead := cl.Stranded(ctx)
		switch {
		case !slices.ContainsFunc(dead, isLeader):
			suspected, pause = false, 2*pause
		case suspected:
			return dead
		default:
			suspected, pause = true, electionWait
		}
	}

	return nil
}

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
