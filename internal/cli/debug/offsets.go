package debug

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// offsetRow holds the offsets of a partition. Unknown numbers are -1.
type offsetRow struct {
	Topic       string  `json:"topic"`
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leader_epoch"`
	Start       int64   `json:"start_offset"`
	StartEpoch  int32   `json:"start_epoch"`
	Stable      int64   `json:"last_stable_offset"`
	End         int64   `json:"end_offset"` // the high watermark
	EndEpoch    int32   `json:"end_epoch"`
	Newest      int64   `json:"max_timestamp_offset"` // of the record with the greatest timestamp
	NewestTime  *string `json:"max_timestamp"`        // null if there is none
	Error       string  `json:"error,omitempty"`
}

// offsets returns klamm debug offsets.
func offsets(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "offsets TOPIC...", Short: "Show the offsets and leader epochs of partitions", Args: app.AtLeast("TOPIC"),
		Example: "  klamm debug offsets orders\n  klamm debug offsets orders -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, topics []string) error {
		md, err := cl.Admin.Metadata(ctx, topics...)
		if err != nil {
			return failure.Wrap(err, "could not look up the topics")
		}
		var rows []offsetRow
		var fails []*failure.Error
		done := map[string]bool{}
		for _, n := range topics {
			t, ok := md.Topics[n]
			switch {
			case done[n]:
			case !ok || errors.Is(t.Err, kerr.UnknownTopicOrPartition):
				fails = append(fails, client.MissingTopic(ctx, cl, n))
			case t.Err != nil:
				fails = append(fails, failure.Wrap(t.Err, "could not look up topic %s", n))
			default:
				for _, d := range t.Partitions.Sorted() {
					rows = append(rows, offsetRow{Topic: n, Partition: d.Partition, Leader: d.Leader, LeaderEpoch: d.LeaderEpoch, Error: errorName(d.Err)})
				}
				done[n] = true
			}
		}
		if len(rows) > 0 {
			lookUp(ctx, cl, slices.Collect(maps.Keys(done)), rows)
			if err := app.PrintList(a, form, offsetList(rows)); err != nil {
				return err
			}
		}
		return app.Partly(a, len(done), fails)
	})
	return c
}

// offsetList returns the list of offsets to print.
func offsetList(rows []offsetRow) app.List[offsetRow] {
	number := func(get func(offsetRow) int64) func(offsetRow) string {
		return func(r offsetRow) string { return humanize.Offset(get(r)) }
	}
	return app.List[offsetRow]{
		Items: rows,
		ID:    func(r offsetRow) string { return fmt.Sprintf("%s-%d", r.Topic, r.Partition) },
		Columns: []app.Column[offsetRow]{
			{Name: "topic"}, {Name: "partition"}, {Name: "leader"},
			{Name: "epoch", Text: number(func(r offsetRow) int64 { return int64(r.LeaderEpoch) })},
			{Name: "start", Text: number(func(r offsetRow) int64 { return r.Start })},
			{Name: "last_stable", Text: number(func(r offsetRow) int64 { return r.Stable })},
			{Name: "end", Text: number(func(r offsetRow) int64 { return r.End })},
			{Name: "max_timestamp"},
			{Name: "at_offset", Text: number(func(r offsetRow) int64 { return r.Newest })},
			{Name: "start_epoch", Wide: true}, {Name: "end_epoch", Wide: true}, {Name: "error", Wide: true},
		},
	}
}

// lookUp fills in the offsets of topics.
func lookUp(ctx context.Context, cl *client.Client, topics []string, rows []offsetRow) {
	var starts, ends, stables, newest kadm.ListedOffsets // without partitions that failed
	var wg sync.WaitGroup
	wg.Go(func() { starts, _ = cl.Admin.ListStartOffsets(ctx, topics...) })
	wg.Go(func() { ends, _ = cl.Admin.ListEndOffsets(ctx, topics...) })
	wg.Go(func() { stables, _ = cl.Admin.ListCommittedOffsets(ctx, topics...) })
	wg.Go(func() { newest, _ = cl.Admin.ListMaxTimestampOffsets(ctx, topics...) })
	wg.Wait()
	for i := range rows {
		r := &rows[i]
		r.Start, r.StartEpoch, r.End, r.EndEpoch, r.Stable, r.Newest = -1, -1, -1, -1, -1, -1
		if o, ok := starts.Lookup(r.Topic, r.Partition); ok {
			if r.Start, r.StartEpoch = o.Offset, o.LeaderEpoch; o.Err != nil {
				r.Error = errorName(o.Err)
			}
		}
		if o, ok := ends.Lookup(r.Topic, r.Partition); ok && o.Err == nil {
			r.End, r.EndEpoch = o.Offset, o.LeaderEpoch
		}
		if o, ok := stables.Lookup(r.Topic, r.Partition); ok && o.Err == nil {
			r.Stable = o.Offset
		}
		if o, ok := newest.Lookup(r.Topic, r.Partition); ok && o.Err == nil && o.Timestamp >= 0 {
			text := humanize.Time(o.Timestamp)
			r.Newest, r.NewestTime = o.Offset, &text
		}
	}
}
