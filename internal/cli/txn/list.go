package txn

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
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/txns"
)

// list returns klamm txn list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List transactional ids and their transactions", Args: app.Exactly(),
		Example: "  klamm txn list --open\n  klamm txn list --longer 1m                # open for more than a minute\n  klamm txn list --state CompleteAbort --match 'payments-.*'\n  klamm txn list -o json",
	}
	form := app.OutputFlag(c)
	open := c.Flags().Bool("open", false, "only ids with an open transaction")
	want := c.Flags().StringSlice("state", nil, "only ids in these states, such as Ongoing or CompleteAbort")
	longer := app.DurationFlag(c, "longer", 0, "only transactions that have been open for longer than this")
	match := c.Flags().String("match", "", "only ids that match this regular expression as a whole")
	ids := c.Flags().Int64Slice("producer", nil, "only the transactional ids of these producer ids")
	_ = c.RegisterFlagCompletionFunc("state", app.CompleteValues(states...))
	c.RunE = func(c *cobra.Command, _ []string) error {
		f := txns.Filter{States: *want, Producers: *ids, Longer: *longer, Pattern: *match}
		if *open {
			f.States = append(f.States, txns.Ongoing, txns.PrepareCommit, txns.PrepareAbort)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			listed, some, err := txns.List(ctx, cl, f)
			if err != nil {
				return failure.Wrap(err, "could not list the transactions")
			}
			if some != nil {
				a.Say("some transactions may be missing: %v", some)
			}
			rows := txns.Summarize(ctx, cl, listed)
			none := "no transactional ids yet"
			if f.States != nil || f.Producers != nil || f.Longer > 0 || f.Pattern != "" {
				none = "no such transactions"
			}
			return app.PrintFound(a, form, app.List[txns.Summary]{
				Items: rows,
				Columns: []app.Column[txns.Summary]{
					{Name: "transactional_id"}, {Name: "state"}, {Name: "open", JSON: "open_seconds", Text: func(r txns.Summary) string { return humanize.Age(r.OpenSeconds) }},
					{Name: "timeout", JSON: "timeout_ms", Text: func(r txns.Summary) string { return timeoutText(r.Timeout) }}, {Name: "partitions"}, {Name: "producer", JSON: "producer_id"}, {Name: "coordinator"},
				},
			}, nil, none)
		})
	}
	a.Watchable(c)
	return c
}

// timeoutText formats a timeout in milliseconds for people, or a dash if it is unknown.
func timeoutText(ms *int32) string {
	return humanize.Or(ms, "-", func(n int32) string { return humanize.Duration(time.Duration(n) * time.Millisecond) })
}

// producers returns klamm txn producers.
func producers(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "producers TOPIC[:PARTITIONS]...", Short: "Show the idempotent and transactional producers that partitions know", Args: app.AtLeast("TOPIC"),
		Long:    "Show the idempotent and transactional producers that partitions know, with the last sequence number of\neach and the first offset of its open transaction. " + topics.SelectionHelp,
		Example: "  klamm txn producers orders\n  klamm txn producers orders:3 --open\n  klamm txn producers orders:3 --on 2        # as a follower knows them",
	}
	form := app.OutputFlag(c)
	open := c.Flags().Bool("open", false, "only producers with an open transaction")
	on := c.Flags().Int32("on", txns.Leaders, "ask this broker, which has a replica, instead of the leaders")
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("on", a.CompleteNodes())
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		set, fails, err := choose(ctx, c, cl, args)
		if err != nil {
			return err
		}
		found, more := txns.Producers(ctx, cl, set, *on)
		if *open {
			found = slices.DeleteFunc(found, func(p txns.Producer) bool { return p.Start < 0 })
		}
		return app.PrintFound(a, form, app.List[txns.Producer]{
			Items: found, ID: func(p txns.Producer) string { return fmt.Sprint(p.ProducerID) },
			Columns: []app.Column[txns.Producer]{
				{Name: "topic"}, {Name: "partition"}, {Name: "producer", JSON: "producer_id"}, {Name: "epoch", JSON: "producer_epoch"}, {Name: "last_sequence"},
				{Name: "last_time"}, {Name: "open_from", JSON: "open_from_offset"}, {Name: "coordinator_epoch", Wide: true},
			},
		}, append(fails, txns.Failures(more)...), "no such producers")
	})
	return c
}

// describe returns klamm txn describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe ID...", Short: "Show the state of transactional ids, and the partitions of their open transactions", Args: app.AtLeast("ID"),
		Example: "  klamm txn describe payments-1\n  klamm txn describe payments-1 --watch\n  klamm txn describe payments-1 -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTransactions()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, ids []string) error {
		pages, fails := txns.Inspect(ctx, cl, ids)
		return cmp.Or(app.PrintPages(a, form, len(ids), app.List[txns.Description]{
			Items: pages,
			Columns: []app.Column[txns.Description]{
				{Name: "transactional_id"}, {Name: "state"}, {Name: "producer_id"}, {Name: "producer_epoch"}, {Name: "coordinator"}, {Name: "timeout_ms"}, {Name: "open_seconds"},
				{Name: "partitions", Text: func(p txns.Description) string { return fmt.Sprint(len(p.Partitions)) }},
			},
		}, printPage), app.Partly(a, len(pages), fails))
	})
	a.Watchable(c)
	return c
}

// printPage prints a page for people.
func printPage(w io.Writer, p txns.Description) {
	fmt.Fprintf(w, "%s   %s", p.TransactionalID, p.State)
	if p.OpenSeconds != nil {
		fmt.Fprintf(w, ", open for %s", humanize.Age(p.OpenSeconds))
	}
	fmt.Fprintf(w, ", timeout %s, producer %d with epoch %d, coordinator %d\n", humanize.Duration(time.Duration(p.Timeout)*time.Millisecond), p.ProducerID, p.ProducerEpoch, p.Coordinator)
	if len(p.Partitions) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Partitions, []app.Column[txns.Partition]{{Name: "topic"}, {Name: "partition"}, {Name: "first_offset"}, {Name: "last_record", JSON: "last_time"}})
	fmt.Fprintf(w, "\nMore: klamm txn abort %s\n", humanize.Quote(p.TransactionalID))
}
