package txn

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/client/txns"
)

// choose returns the partitions that the arguments select, or all without arguments.
func choose(ctx context.Context, c *cobra.Command, cl *client.Client, args []string) (kadm.TopicsSet, []*failure.Error, error) {
	want, err := topics.ParseSelections(args)
	if err != nil {
		return nil, nil, app.Misuse(c, err)
	}
	found, fails, err := topics.Partitions(ctx, cl, want)
	if err != nil {
		return nil, nil, err
	}
	return topics.SetOf(found), fails, nil
}

// hanging returns klamm txn hanging.
func hanging(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "hanging [TOPIC[:PARTITIONS]...]", Short: "Find transactions that nobody will end, or that should have ended long ago",
		Long: "Find open transactions that their coordinator does not know (hanging), so that nobody will end them, and\nthose that are still open a minute after their timeout (late). " +
			"Readers of committed records cannot\npass them. The exit code is 6 if there are any. " + topics.SelectionHelp,
		Example: "  klamm txn hanging\n  klamm txn hanging orders -o json\n  klamm txn hanging --all                   # also those that are fine",
	}
	form := app.OutputFlag(c)
	all := c.Flags().Bool("all", false, "show all open transactions")
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		set, fails, err := choose(ctx, c, cl, args)
		if err != nil {
			return err
		}
		open, more := txns.Examine(ctx, cl, set)
		fails = append(fails, txns.Failures(more)...)
		n := len(open)
		bad := slices.DeleteFunc(slices.Clone(open), func(o txns.Open) bool { return o.Finding == txns.Fine || o.Finding == txns.Unknown })
		if !*all {
			open = slices.DeleteFunc(open, func(o txns.Open) bool { return o.Finding == txns.Fine })
		}
		err = app.PrintFound(a, form, app.List[txns.Open]{
			Items: open, ID: txns.Open.Name,
			Columns: []app.Column[txns.Open]{
				{Name: "topic"}, {Name: "partition"}, {Name: "open_from", JSON: "open_from_offset"}, {Name: "finding"}, {Name: "transactional_id"}, {Name: "producer", JSON: "producer_id"},
				{Name: "open", JSON: "open_seconds", Text: func(o txns.Open) string { return humanize.Age(o.OpenSeconds) }},
				{Name: "last_record", JSON: "idle_seconds", Text: func(o txns.Open) string { return humanize.Age(o.IdleSeconds) + " ago" }},
				{Name: "epoch", JSON: "producer_epoch", Wide: true}, {Name: "state", Wide: true},
			},
		}, fails, fmt.Sprintf("no transaction is hanging; %s open", fmt.Sprint(n)+humanize.Pick(n, " is", " are")))
		if err != nil || len(bad) == 0 {
			return err
		}
		f := &failure.Error{Code: failure.CodeUnhealthy, What: humanize.Count(len(bad), "transaction") + " should have ended", Why: bad[0].Why(), Try: "klamm explain " + humanize.Quote(bad[0].Name())}
		if i := slices.IndexFunc(bad, func(o txns.Open) bool { return o.MaybeCommitted }); i >= 0 {
			f.Why, f.Try = bad[i].Why(), bad[i].Remedy()
		} else if slices.ContainsFunc(bad, func(o txns.Open) bool { return o.Finding == txns.Hanging }) {
			f.Try = "klamm txn abort --hanging   # unless the application committed it; then klamm txn commit"
		}
		return f
	})
	return c
}
