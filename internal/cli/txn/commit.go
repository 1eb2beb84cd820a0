package txn

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
)

// commit returns klamm txn commit.
func commit(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "commit TOPIC[:PARTITIONS]...", Short: "Commit hanging transactions that have lost their marker",
		Long: "Commit the transactions that klamm txn hanging shows as hanging in some partitions. Readers of committed\n" +
			"records then see their records. Use it only if you know that the producer committed them. " + partitionHelp,
		Example: "  klamm txn commit orders:3 --dry-run\n  klamm txn commit orders:3 --confirm orders/3",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return app.Usage(c, "TOPIC is missing")
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			set, fails, err := choose(ctx, a, c, cl, args)
			if err != nil {
				return err
			}
			return endHanging(ctx, a, cl, harm, set, fails, ending{commit: true, named: true})
		})
	}
	return c
}

// askCommit asks for confirmation before transactions are committed.
func askCommit(a *app.App, harm *app.Harm, names []string) error {
	f := harm.AskAll(a, names, "commit its transaction")
	if f == nil {
		return nil
	}
	f.What = "no transaction was committed"
	if f.Why == "deleting needs confirmation" {
		f.Why = "committing needs confirmation, because it cannot be undone"
	}
	return f
}
