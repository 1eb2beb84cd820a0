package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/equality"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// remindEvery is how often compare repeats what it waits for.
const remindEvery = 10 * time.Second

// compare returns klamm cluster compare.
func compare(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "compare [TOPIC...]", Short: "Prove that another cluster has the same records, or find the first that differ",
		Example: `  klamm cluster compare --profile old --to-profile new --wait --timeout 1h   # until everything is copied
  klamm cluster compare orders -b old:9092 --to-brokers new:9092 --same-offsets`,
		Long: `Read the committed records of each partition in both clusters, and compare their keys, values, headers
and timestamps, up to where this cluster ends at the start. The offsets may differ, except in a mirror
topic. Of a compacted topic, the last record of each key counts.

It compares the topics that you name, or all except those that belong to one cluster or to MirrorMaker.
The exit code is 6 if a partition is behind, different or ahead in the other cluster. Records that
retention has deleted on one side are no difference.`,
		ValidArgsFunction: a.CompleteTopics(),
	}
	form := app.OutputFlag(c)
	other := otherFlags(c)
	wait := c.Flags().Bool("wait", false, "wait until the other cluster has everything, at most for --timeout")
	sameOffsets := c.Flags().Bool("same-offsets", false, "also require that each record has the same offset")

	c.RunE = func(c *cobra.Command, topics []string) error {
		b, err := other(a)
		if err != nil {
			return err
		}

		return both(a.RunLong, b.RunLong, c, func(ctx context.Context, from, to *client.Client) error {
			progress := a.Progress("read", 0)
			o := equality.Options{
				Topics:      topics,
				SameOffsets: *sameOffsets,
				Progress:    progress.Add,
				Waiting:     sayWaiting(a, progress),
			}
			if *wait {
				o.Wait = a.Timeout()
			}

			result, err := equality.Compare(ctx, from, to, o)
			progress.Done()
			if err != nil {
				return err
			}
			return printComparison(a, form, result)
		})
	}
	return c
}

// sayWaiting returns a function that says what the command waits for, at once and then from time to time.
func sayWaiting(a *app.App, progress *app.Progress) func([]equality.Difference) {
	var said time.Time
	return func(behind []equality.Difference) {
		if !said.IsZero() && a.Time().Sub(said) < remindEvery {
			return
		}
		said = a.Time()

		progress.Done()
		a.Say("waiting for %s; %s: %s", humanize.List(client.Map(behind, partitionName)), partitionName(behind[0]),
			behind[0].Reason)
	}
}

func partitionName(d equality.Difference) string { return fmt.Sprintf("%s/%d", d.Topic, d.Partition) }

func printComparison(a *app.App, form *app.Form, r *equality.Result) error {
	if len(r.LeftOut) > 0 {
		a.Say("left out, because mirrors do not copy them: %s", humanize.List(r.LeftOut))
	}
	for _, warning := range r.Warnings {
		a.Say("warning: %s", warning)
	}

	if len(r.Differences) == 0 {
		offsets := "at the same offsets"
		if !r.SameOffsets {
			offsets = "but not at the same offsets"
		}
		a.Say("the other cluster has the same %s in %s, %s",
			humanize.Count(r.Records, "record"), humanize.Count(r.Partitions, "partition"), offsets)
		if form.Human() {
			return nil
		}
	}

	type row = equality.Difference
	err := app.PrintList(a, form, app.List[row]{
		Items: r.Differences,
		ID:    partitionName,
		Columns: []app.Column[row]{
			{Name: "topic"},
			{Name: "partition", Text: func(d row) string { return fmt.Sprint(d.Partition) }},
			{Name: "newest"},
			{Name: "there"},
			{Name: "state"},
			{Name: "range", Text: func(d row) string { return d.Range.String() }},
			{Name: "range_there", Text: func(d row) string { return d.RangeThere.String() }},
			{Name: "reason"},
		},
	})
	if err != nil || len(r.Differences) == 0 {
		return err
	}
	return differenceFailure(r)
}

func differenceFailure(r *equality.Result) *failure.Error {
	part := fmt.Sprintf("%d of %s", len(r.Differences), humanize.Count(r.Partitions, "partition"))
	for _, d := range r.Differences {
		if d.State != equality.Behind {
			return &failure.Error{
				Code: failure.CodeUnhealthy,
				What: "the other cluster does not have the same records in " + part,
				Why:  partitionName(d) + ": " + d.Reason,
				Try:  "read both ranges with klamm consume TOPIC -p PARTITION -o FIRST:end, and keep this cluster until you know why",
			}
		}
	}

	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: "the other cluster lacks the newest record of " + part,
		Try:  "wait until the mirror has copied it: --wait --timeout 10m",
	}
}
