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

// abort returns klamm txn abort.
func abort(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "abort ID... | --hanging [TOPIC[:PARTITIONS]...]", Short: "Abort transactions, and shut out their producers",
		Long: "Abort the open transactions of transactional ids. Their producers are fenced: they fail, and have to start\nagain. Readers of committed records never see what the transactions have written.\n\n" +
			"With --hanging, abort the transactions that klamm txn hanging shows as hanging. One that may have been\ncommitted is aborted only if you name its topic.",
		Example: "  klamm txn abort payments-1 --dry-run\n  klamm txn abort payments-1 --confirm payments-1\n  klamm txn abort --hanging                 # in all partitions\n  klamm txn abort --hanging orders:3 -y",
	}
	lost := c.Flags().Bool("hanging", false, "abort transactions that no coordinator knows")
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTransactions()
	c.RunE = func(c *cobra.Command, args []string) error {
		if !*lost && len(args) == 0 {
			return app.Usage(c, "ID or --hanging is missing")
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			if *lost {
				set, fails, err := choose(ctx, c, cl, args)
				if err != nil {
					return err
				}
				return endHanging(ctx, a, cl, harm, set, fails, ending{named: len(args) > 0})
			}
			return abortByID(ctx, a, cl, harm, args)
		})
	}
	return c
}

// ask asks for confirmation before transactions are aborted or committed.
func ask(a *app.App, harm *app.Harm, names []string, verb, past string) error {
	f := harm.AskAll(a, names, verb+" its transaction")
	if f == nil {
		return nil
	}
	f.What = "no transaction was " + past
	if f.Why == "deleting needs confirmation" {
		f.Why = map[string]string{
			"abort":  "aborting needs confirmation, because it discards what the transaction has written",
			"commit": "committing needs confirmation, because it cannot be undone",
		}[verb]
	}
	return f
}

// abortByID aborts the transactions of transactional ids.
func abortByID(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, ids []string) error {
	pages, fails := txns.Inspect(ctx, cl, ids)
	done := 0
	var names []string
	var open []txns.Description
	for _, p := range pages {
		switch p.State {
		case txns.Ongoing:
			a.Say("%s abort transaction %s: open for %s, with %s", harm.Will(), p.TransactionalID, humanize.Age(p.OpenSeconds), humanize.Count(len(p.Partitions), "partition"))
			names = append(names, p.TransactionalID)
			open = append(open, p)
		case txns.PrepareCommit:
			fails = append(fails, &failure.Error{
				Code: failure.CodeRefused, What: fmt.Sprintf("transaction %s was not aborted", p.TransactionalID), Why: "its producer has committed it already", Try: "klamm explain txn " + humanize.Quote(p.TransactionalID),
			})
		default:
			a.Say("%s has no open transaction (state %s)", p.TransactionalID, p.State)
			done++
		}
	}
	if *harm.DryRun || len(names) == 0 {
		return app.Partly(a, done+len(names), fails)
	}
	if err := ask(a, harm, names, "abort", "aborted"); err != nil {
		return err
	}
	for _, p := range open {
		if err := txns.Abort(ctx, cl, p); err != nil {
			fails = append(fails, failure.From(err))
			continue
		}
		done++
		a.Say("aborted transaction %s", p.TransactionalID)
	}
	return app.Partly(a, done, fails)
}

// ending is how hanging transactions are to end.
type ending struct {
	commit bool
	named  bool // the user has chosen the partitions
}

// endHanging ends the transactions in partitions that no coordinator knows.
func endHanging(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, set kadm.TopicsSet,
	fails []*failure.Error, how ending) error {
	verb, past := "abort", "aborted"
	if how.commit {
		verb, past = "commit", "committed"
	}
	open, more := txns.Examine(ctx, cl, set)
	fails = append(fails, txns.Failures(more)...)
	open = slices.DeleteFunc(open, func(o txns.Open) bool {
		spared := o.MaybeCommitted && !how.named
		if spared {
			fails = append(fails, &failure.Error{Code: failure.CodeRefused,
				What: "the transaction in " + o.Name() + " was not aborted", Why: o.Why(), Try: o.Remedy()})
		}
		return spared || o.Finding != txns.Hanging
	})
	var names []string
	for _, o := range open {
		a.Say("%s %s the transaction of producer %d in %s, open from offset %d, last record %s ago",
			harm.Will(), verb, o.ProducerID, o.Name(), o.Start, humanize.Age(o.IdleSeconds))
		if o.MaybeCommitted && !how.commit {
			a.Say("warning: its producer may have committed it")
		}
		if !slices.Contains(names, o.Name()) {
			names = append(names, o.Name())
		}
	}
	if len(open) == 0 && len(fails) == 0 {
		a.Say("no transaction is hanging")
	}
	if *harm.DryRun || len(open) == 0 {
		return app.Partly(a, len(open), fails)
	}
	if err := ask(a, harm, names, verb, past); err != nil {
		return err
	}
	done := 0
	for _, o := range open {
		if err := txns.Mark(ctx, cl, o.Producer, how.commit); err != nil {
			fails = append(fails, failure.Wrap(err, "could not %s the transaction of producer %d in %s", verb, o.ProducerID, o.Name()))
			continue
		}
		done++
		a.Say("%s the transaction of producer %d in %s", past, o.ProducerID, o.Name())
	}
	return app.Partly(a, done, fails)
}

// commit returns klamm txn commit.
func commit(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "commit TOPIC[:PARTITIONS]...", Short: "Commit hanging transactions that have lost their marker",
		Long: "Commit the transactions that klamm txn hanging shows as hanging in some partitions. Readers of committed\n" +
			"records then see their records. Use it only if you know that the producer committed them. " + topics.SelectionHelp,
		Example: "  klamm txn commit orders:3 --dry-run\n  klamm txn commit orders:3 --confirm orders/3",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return app.Usage(c, "TOPIC is missing")
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			set, fails, err := choose(ctx, c, cl, args)
			if err != nil {
				return err
			}
			return endHanging(ctx, a, cl, harm, set, fails, ending{commit: true, named: true})
		})
	}
	return c
}
