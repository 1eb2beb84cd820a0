package topic

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
)

// maxPendingRows limits --num.
const maxPendingRows = 10_000

// pending returns klamm topic pending.
func pending(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "pending NAME", Short: "Show the records that wait in a delay topic", Args: app.Exactly("NAME"),
		Long: "Count the records of a delay topic that have not been delivered, and show those that are due first.\n" +
			"It reads the topic from its oldest pending record.",
		Example: "  klamm topic pending orders.later\n  klamm topic pending orders.later -n 100 -o json",
	}
	form := app.OutputFlag(c)
	limit := c.Flags().IntP("num", "n", 10, "how many records to show")
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())

	c.RunE = func(c *cobra.Command, args []string) error {
		if *limit < 0 || *limit > maxPendingRows {
			return app.Usage(c, "-n %d: must be from 0 to %d", *limit, maxPendingRows)
		}

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			found, err := delays.FindPending(ctx, cl, args[0], delays.PendingOptions{Limit: *limit, ReadFor: a.Timeout() / 2})
			if err != nil {
				return err
			}

			return app.PrintPages(a, form, 1, app.List[delays.Pending]{
				Items:   []delays.Pending{*found},
				Columns: []app.Column[delays.Pending]{{Name: "topic"}, {Name: "target"}, {Name: "records"}, {Name: "overdue"}},
			}, printPending)
		})
	}
	return c
}

func printPending(w io.Writer, p delays.Pending) {
	fmt.Fprintf(w, "%s   %s pending for %s", p.Topic, humanize.Count(p.Records, "record"), p.Target)
	if p.Overdue > 0 {
		fmt.Fprintf(w, ", %d overdue", p.Overdue)
	}
	if p.Refused > 0 {
		fmt.Fprintf(w, ", %d refused by the target", p.Refused)
	}
	fmt.Fprintln(w)

	if p.Schedules > 0 {
		fmt.Fprintf(w, "it also has %s; see klamm queue schedule list %s\n", humanize.Count(p.Schedules, "schedule"), p.Target)
	}
	if !p.Complete {
		fmt.Fprintln(w, "only a part of the topic was read; a longer --timeout reads more")
	}
	if p.Mirror != "" {
		fmt.Fprintf(w, "nothing is delivered here until the topic and its target are promoted with klamm mirror promote %s\n",
			p.Mirror)
	} else if !p.Scheduler {
		fmt.Fprintln(w, "no scheduler serves this topic; add scheduler to klamm.services, or run klamm scheduler serve")
	}
	if len(p.Next) == 0 {
		return
	}

	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Next, []app.Column[delays.Record]{
		{Name: "due", Text: func(r delays.Record) string { return r.Due }},
		{Name: "partition"},
		{Name: "offset"},
		{Name: "key", Text: func(r delays.Record) string { return humanize.Or(r.Key, "-", cell) }},
		{Name: "value", Text: func(r delays.Record) string { return humanize.Or(r.Value, "-", cell) }},
	})
}

// cell returns the beginning of a text, with control characters escaped.
func cell(text string) string {
	const width = 60
	if runes := []rune(text); len(runes) > width {
		text = string(runes[:width]) + "..."
	}

	for _, r := range text {
		if !strconv.IsPrint(r) {
			return strconv.Quote(text)
		}
	}

	return text
}
