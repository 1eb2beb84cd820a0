package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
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
				a.Say("some transactions may be missing, because not all brokers answered: %v", some)
			}
			rows := txns.Summarize(ctx, cl, listed)
			none := "no transactional ids yet"
			if f.States != nil || f.Producers != nil || f.Longer > 0 || f.Pattern != "" {
				none = "no such transactions"
			}
			return app.PrintFound(a, form, app.List[txns.Summary]{
				Items: rows,
				Columns: []app.Column[txns.Summary]{
					{Name: "transactional_id"}, {Name: "state"}, {Name: "open", JSON: "open_seconds", Text: func(r txns.Summary) string { return humanize.Seconds(r.OpenSeconds) }},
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
	if ms == nil {
		return "-"
	}
	return humanize.Duration(time.Duration(*ms) * time.Millisecond)
}

// producers returns klamm txn producers.
func producers(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "producers TOPIC[:PARTITIONS]...", Short: "Show the idempotent and transactional producers that partitions know", Args: app.AtLeastOne("TOPIC"),
		Long:    "Show the idempotent and transactional producers that partitions know, with the last sequence number of\neach and the first offset of its open transaction. " + partitionHelp,
		Example: "  klamm txn producers orders\n  klamm txn producers orders:3 --open\n  klamm txn producers orders:3 --on 2        # as a follower knows them",
	}
	form := app.OutputFlag(c)
	open := c.Flags().Bool("open", false, "only producers with an open transaction")
	on := c.Flags().Int32("on", txns.Leaders, "ask this broker, which has a replica, instead of the leaders")
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("on", a.CompleteNodes())
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			set, fails, err := choose(ctx, a, c, cl, args)
			if err != nil {
				return err
			}
			found, more := txns.Producers(ctx, cl, set, *on)
			if *open {
				found = withOpen(found)
			}
			return app.PrintFound(a, form, app.List[txns.Producer]{
				Items: found, ID: func(p txns.Producer) string { return fmt.Sprint(p.ProducerID) },
				Columns: []app.Column[txns.Producer]{
					{Name: "topic"}, {Name: "partition"}, {Name: "producer", JSON: "producer_id"}, {Name: "epoch", JSON: "producer_epoch"}, {Name: "last_sequence"},
					{Name: "last_time"}, {Name: "open_from", JSON: "open_from_offset"}, {Name: "coordinator_epoch", Wide: true},
				},
			}, append(fails, txns.Failures(more)...), "no such producers")
		})
	}
	return c
}
