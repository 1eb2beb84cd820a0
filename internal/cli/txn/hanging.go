package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/partition"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// partitionHelp explains the arguments that choose takes.
const partitionHelp = partition.SelectionHelp

// choose returns the partitions that the arguments select, or all without arguments.
func choose(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, args []string) (kadm.TopicsSet, []*failure.Error, error) {
	want, err := partition.Parse(c, args)
	if err != nil {
		return nil, nil, err
	}
	topics, err := cl.Admin.ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not list the partitions")
	}
	found, fails := partition.Find(ctx, a, cl, topics, want)
	return partition.SetOf(found), fails, nil
}

// withOpen returns the producers that have an open transaction.
func withOpen(list []Producer) []Producer {
	return slices.DeleteFunc(list, func(p Producer) bool { return p.Start < 0 })
}

// hanging returns klamm txn hanging.
func hanging(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "hanging [TOPIC[:PARTITIONS]...]", Short: "Find transactions that nobody will end, or that should have ended long ago",
		Long: "Find open transactions that their coordinator does not know (hanging), so that nobody will end them, and\nthose that are still open a minute after their timeout (late). " +
			"Readers of committed records cannot\npass them. The exit code is 6 if there are any. " + partitionHelp,
		Example: "  klamm txn hanging\n  klamm txn hanging orders -o json\n  klamm txn hanging --all                   # also those that are fine",
	}
	form := app.OutputFlag(c)
	all := c.Flags().Bool("all", false, "show all open transactions")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			set, fails, err := choose(ctx, a, c, cl, args)
			if err != nil {
				return err
			}
			open, more := Examine(ctx, a, cl, set)
			fails = append(fails, failures(more)...)
			n := len(open)
			bad := slices.DeleteFunc(slices.Clone(open), func(o Open) bool { return o.Finding == Fine || o.Finding == Unknown })
			if !*all {
				open = slices.DeleteFunc(open, func(o Open) bool { return o.Finding == Fine })
			}
			err = app.PrintFound(a, form, app.List[Open]{
				Items: open, ID: Open.name,
				Columns: []app.Column[Open]{
					{Name: "topic"}, {Name: "partition"}, {Name: "open_from", JSON: "open_from_offset"}, {Name: "finding"}, {Name: "transactional_id"}, {Name: "producer", JSON: "producer_id"},
					{Name: "open", JSON: "open_seconds", Text: func(o Open) string { return secondsText(o.OpenSeconds) }},
					{Name: "last_record", JSON: "idle_seconds", Text: func(o Open) string { return secondsText(o.IdleSeconds) + " ago" }},
					{Name: "epoch", JSON: "producer_epoch", Wide: true}, {Name: "state", Wide: true},
				},
			}, fails, fmt.Sprintf("no transaction is hanging; %s open", areText(n)))
			if err != nil || len(bad) == 0 {
				return err
			}
			f := &failure.Error{Code: failure.CodeUnhealthy, What: humanize.Count(len(bad), "transaction") + " should have ended", Why: bad[0].why(), Try: "klamm explain " + humanize.Quote(bad[0].name())}
			if i := slices.IndexFunc(bad, func(o Open) bool { return o.MaybeCommitted }); i >= 0 {
				f.Why, f.Try = bad[i].why(), bad[i].Remedy()
			} else if slices.ContainsFunc(bad, func(o Open) bool { return o.Finding == Hanging }) {
				f.Try = "klamm txn abort --hanging   # unless the application committed it; then klamm txn commit"
			}
			return f
		})
	}
	return c
}

// areText returns a number of things with its verb.
func areText(n int) string {
	if n == 1 {
		return "1 is"
	}
	return fmt.Sprint(n, " are")
}

// name returns the partition as orders/3.
func (o Open) name() string { return fmt.Sprintf("%s/%d", o.Topic, o.Partition) }

// Remedy returns the command that ends a hanging transaction.
func (o Open) Remedy() string {
	if o.MaybeCommitted {
		return fmt.Sprintf("klamm txn commit %s:%d   # once the application confirms that it committed these records", o.Topic, o.Partition)
	}
	return fmt.Sprintf("klamm txn abort --hanging %s:%d", o.Topic, o.Partition)
}

// why says what is wrong with the transaction.
func (o Open) why() string {
	if o.MaybeCommitted {
		return fmt.Sprintf("%s has had an open transaction of producer %d since offset %d, which may have been committed and lost its marker",
			o.name(), o.ProducerID, o.Start)
	}
	if o.Finding == Hanging {
		return fmt.Sprintf("%s has had an open transaction of producer %d since offset %d, which no coordinator knows", o.name(), o.ProducerID, o.Start)
	}
	return fmt.Sprintf("transaction %s has been open for %s, and its timeout is %s", o.TransactionalID, secondsText(o.OpenSeconds), humanize.Duration(o.Timeout))
}
