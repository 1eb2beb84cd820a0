package queue

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
)

func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List job queues with their waiting, delayed, running and dead jobs", Args: app.Exactly(),
		Example: "  klamm queue list\n  klamm queue list --watch\n  klamm queue list -o json",
	}
	form := app.OutputFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		names, err := queues.Names(ctx, cl)
		if err != nil {
			return err
		}

		described, fails := queues.DescribeAll(ctx, cl, names)
		defer sayProblems(a, described)

		const none = "no queues, as far as you may read the settings of topics; klamm queue create NAME adds one"
		return app.PrintFound(a, form, listOf(described), fails, none)
	})
	a.Watchable(c)
	return c
}

func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the jobs, settings and topics of job queues", Args: app.AtLeast("NAME"),
		Example:           "  klamm queue describe emails\n  klamm queue describe emails -o json",
		ValidArgsFunction: completeQueues(a),
	}
	form := app.OutputFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		described, fails := queues.DescribeAll(ctx, cl, names)
		defer sayProblems(a, described)

		return cmp.Or(app.PrintPages(a, form, len(names), listOf(described), printPage), app.Partly(a, len(described), fails))
	})
	a.Watchable(c)
	return c
}

func listOf(described []queues.Description) app.List[queues.Description] {
	anyPaused := slices.ContainsFunc(described, func(d queues.Description) bool { return d.Paused })

	return app.List[queues.Description]{Items: described, Columns: []app.Column[queues.Description]{
		{Name: "queue"},
		{Name: "waiting", Text: func(d queues.Description) string { return estimateText(d, d.Waiting) }},
		{Name: "delayed", Text: func(d queues.Description) string { return estimateText(d, d.Delayed) }},
		{Name: "running", Text: func(d queues.Description) string { return countText(d.Running) }},
		{Name: "dead", Text: func(d queues.Description) string { return countText(d.Dead) }},
		{Name: "workers"},
		{Name: "partitions", Wide: true},
		{Name: "paused", Wide: !anyPaused, Text: func(d queues.Description) string { return humanize.Yes(d.Paused) }},
	}}
}

func printPage(w io.Writer, d queues.Description) {
	millis := func(n int64) string { return humanize.Duration(time.Duration(n) * time.Millisecond) }
	order := "any"
	if d.Ordered {
		order = "by key"
	}

	millisOr := func(n int64, off string) string {
		if n == 0 {
			return off
		}
		return millis(n)
	}

	state := humanize.Count(d.Workers, "worker")
	if d.Paused {
		state += "; paused"
	}

	fmt.Fprintf(w, "%s   %s; %s\n\n", d.Queue, jobsText(d), state)
	for _, row := range [][2]string{
		{"attempts", fmt.Sprint(d.Attempts)},
		{"retry delay", fmt.Sprintf("%s, doubling up to %s", millis(d.RetryDelayMs), millis(d.MaxRetryDelayMs))},
		{"retries last", "about " + humanize.Duration(d.RetrySpan())},
		{"lock", millis(d.LockMs)},
		{"max run", millisOr(d.MaxRunMs, "off: the lock is fixed")},
		{"time to live", millisOr(d.TTLMs, "off")},
		{"deduplication", millisOr(d.DedupMs, "off")},
		{"order", order},
		{"keep finished", millis(d.KeepFinishedMs)},
		{"partitions", fmt.Sprint(d.Partitions)},
		{"delay topic", d.DelayTopic},
		{"dead letters", humanize.OrDash(d.DeadTopic)},
	} {
		fmt.Fprintf(w, "%-15s%s\n", row[0], row[1])
	}
}

func sayProblems(a *app.App, described []queues.Description) {
	for _, d := range described {
		for _, problem := range d.Problems {
			a.Say("warning: queue %s: %s", d.Queue, problem)
		}
	}
}

func jobsText(d queues.Description) string {
	return fmt.Sprintf("%s waiting, %s delayed, %s running, %s dead",
		estimateText(d, d.Waiting), estimateText(d, d.Delayed), countText(d.Running), countText(d.Dead))
}

func countText(n *int64) string { return humanize.Or(n, "-", humanize.Number) }

func estimateText(d queues.Description, n *int64) string {
	if d.Estimated && n != nil {
		return "~" + countText(n)
	}

	return countText(n)
}
