package cluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

// compare returns klamm cluster compare.
func compare(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "compare [TOPIC...]", Short: "Find partitions whose newest record another cluster lacks",
		Example: `  klamm cluster compare --profile old --to-profile new --wait    # until a mirror has copied everything
  klamm cluster compare orders -b old:9092 --to-brokers new:9092`,
		Long: `Compare the newest record of each partition with the one in another cluster, to which a tool such as
MirrorMaker copies them. It compares all topics, or those that you name. The exit code is 6 if
records are missing. While producers write, a mirror is always a little behind.`,
		ValidArgsFunction: a.CompleteTopics(),
	}
	form := app.OutputFlag(c)
	other := otherFlags(c)
	wait := c.Flags().Bool("wait", false, "wait until the other cluster has everything, at most for --timeout")
	c.RunE = func(c *cobra.Command, topics []string) error {
		b, err := other(a)
		if err != nil {
			return err
		}
		return both(a, b, c, func(ctx context.Context, from, to *client.Client) error {
			delays := backoff.New(100*time.Millisecond, 2*time.Second)
			for {
				rows, n, err := lacking(ctx, a, b, from, to, topics)
				if err != nil {
					return err
				}
				if len(rows) > 0 && *wait && delays.Wait(ctx) {
					continue
				}
				if len(rows) == 0 {
					a.Say("the other cluster has the newest record of %s", humanize.Count(n, "partition"))
					if form.Human() {
						return nil
					}
				}
				err = app.PrintList(a, form, app.List[lack]{
					Items:   rows,
					ID:      func(l lack) string { return fmt.Sprintf("%s/%d", l.Topic, l.Partition) },
					Columns: []app.Column[lack]{{Name: "topic"}, {Name: "partition", Text: func(l lack) string { return fmt.Sprint(l.Partition) }}, {Name: "newest"}, {Name: "there"}},
				})
				if err == nil && len(rows) > 0 {
					err = &failure.Error{
						Code: failure.CodeUnhealthy, What: fmt.Sprintf("the other cluster lacks the newest record of %d of %s", len(rows), humanize.Count(n, "partition")),
						Try: "wait until the mirror has copied it: --wait --timeout 10m",
					}
				}
				return err
			}
		})
	}
	return c
}

// lack is a partition whose newest record another cluster lacks.
type lack struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Newest    string  `json:"newest"` // the record's timestamp
	There     *string `json:"there"`  // the timestamp of the newest record in the other cluster; null if it has no records
}

// lacking compares the newest records of topics, or of all. It also returns the number of partitions that have any.
func lacking(ctx context.Context, a, b *app.App, from, to *client.Client, topics []string) (rows []lack, n int, err error) {
	if len(topics) == 0 {
		all, err := from.Admin.ListTopics(ctx)
		if err != nil {
			return nil, 0, failure.Wrap(err, "could not list the topics")
		}
		topics = all.Names()
	}
	there, err := to.Admin.ListTopics(ctx, topics...)
	if err != nil {
		return nil, 0, failure.Wrap(err, "could not list the topics of the other cluster")
	}
	old, err := newest(ctx, a, from, topics)
	if err != nil {
		return nil, 0, err
	}
	now, err := newest(ctx, b, to, slices.DeleteFunc(slices.Clone(topics), func(t string) bool { return !there.Has(t) }))
	if err != nil {
		return nil, 0, err
	}
	for p, r := range old {
		l := lack{Topic: p.Topic, Partition: p.Partition, Newest: humanize.Time(r.Timestamp.UnixMilli())}
		if copied := now[p]; copied != nil {
			if sameRecord(r, copied) {
				continue
			}
			text := humanize.Time(copied.Timestamp.UnixMilli())
			l.There = &text
		}
		rows = append(rows, l)
	}
	slices.SortFunc(rows, func(x, y lack) int {
		return cmp.Or(cmp.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition))
	})
	return rows, len(old), nil
}

// sameRecord reports whether one record is a copy of the other. A topic can give the copy a timestamp of its own.
func sameRecord(r, copied *kgo.Record) bool {
	const logAppendTime = 1
	return bytes.Equal(r.Key, copied.Key) && bytes.Equal(r.Value, copied.Value) && (r.Timestamp.Equal(copied.Timestamp) || copied.Attrs.TimestampType() == logAppendTime)
}

// newest returns the newest committed record of each partition that has any.
func newest(ctx context.Context, a *app.App, cl *client.Client, topics []string) (map[kadm.Partition]*kgo.Record, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	last := map[kadm.Partition]*kgo.Record{}
	within := records.Last(1)
	within.To = records.Whole().To
	spans, err := records.Resolve(ctx, cl, topics, nil, within, true)
	if err != nil {
		return nil, err
	}

	err = records.Read(ctx, cl, spans, records.ReadOptions{Committed: true}, func(r *kgo.Record) error {
		last[kadm.Partition{Topic: r.Topic, Partition: r.Partition}] = r
		return nil
	})
	return last, err
}
