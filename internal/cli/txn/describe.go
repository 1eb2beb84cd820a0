package txn

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/txns"
)

// describe returns klamm txn describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe ID...", Short: "Show the state of transactional ids, and the partitions of their open transactions", Args: app.AtLeastOne("ID"),
		Example: "  klamm txn describe payments-1\n  klamm txn describe payments-1 --watch\n  klamm txn describe payments-1 -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTransactions()
	c.RunE = func(c *cobra.Command, ids []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails := txns.Inspect(ctx, cl, ids)
			return cmp.Or(app.PrintPages(a, form, len(ids), app.List[txns.Description]{
				Items: pages,
				Columns: []app.Column[txns.Description]{
					{Name: "transactional_id"}, {Name: "state"}, {Name: "producer_id"}, {Name: "producer_epoch"}, {Name: "coordinator"}, {Name: "timeout_ms"}, {Name: "open_seconds"},
					{Name: "partitions", Text: func(p txns.Description) string { return fmt.Sprint(len(p.Partitions)) }},
				},
			}, printPage), app.Partly(a, len(pages), fails))
		})
	}
	a.Watchable(c)
	return c
}

// printPage prints a page for people.
func printPage(w io.Writer, p txns.Description) {
	fmt.Fprintf(w, "%s   %s", p.TransactionalID, p.State)
	if p.OpenSeconds != nil {
		fmt.Fprintf(w, ", open for %s", humanize.Seconds(p.OpenSeconds))
	}
	fmt.Fprintf(w, ", timeout %s, producer %d with epoch %d, coordinator %d\n", humanize.Duration(time.Duration(p.Timeout)*time.Millisecond), p.ProducerID, p.ProducerEpoch, p.Coordinator)
	if len(p.Partitions) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, false, p.Partitions, []app.Column[txns.Partition]{{Name: "topic"}, {Name: "partition"}, {Name: "first_offset"}, {Name: "last_record", JSON: "last_time"}})
	fmt.Fprintf(w, "\nMore: klamm txn abort %s\n", humanize.Quote(p.TransactionalID))
}
