package backup

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/points"
)

// verify returns klamm backup verify.
func verify(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "verify [POINT]", Short: "Read a restore point, and check every checksum", Args: app.AtMostOne,
		Example: `  klamm backup verify                          # the newest complete point
  klamm backup verify 20260131-150405.000
  klamm backup verify --from-store 4L6g3nShT-eMCtK--X86sw --at -1h`,
		Long: `Have a broker read all of a restore point from the store, including the tiered records, and check every checksum.
If objects are missing or damaged, it names them, reads other points until one is whole, and exits with 6.
It needs alter on the cluster.`,
	}
	form := app.OutputFlag(c)
	from := fromStoreFlag(a, c)
	at := c.Flags().String("at", "", "verify the newest complete point of this `TIME` or earlier")
	c.ValidArgsFunction = app.CompleteOnce(planning.CompletePoints(a, from))
	_ = c.RegisterFlagCompletionFunc("at", planning.CompletePoints(a, from))

	c.RunE = func(c *cobra.Command, args []string) error {
		choice, err := choose(a, c, args, *at)
		if err != nil {
			return err
		}
		choice.Cluster = *from

		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			progress := a.Progress("", 0)
			verdict, err := backups.Verify(ctx, cl, choice, progress.Show)
			progress.Done()
			if err != nil {
				return err
			}

			if err := app.PrintPages(a, form, 1, verdicts(verdict), printVerdict); err != nil {
				return err
			}
			return verdict.Err()
		})
	}
	return c
}

func choose(a *app.App, c *cobra.Command, args []string, at string) (points.Choice, error) {
	hasAt := c.Flags().Changed("at")
	switch {
	case hasAt && len(args) > 0:
		return points.Choice{}, app.Usage(c, "give a point or --at, but not both")
	case hasAt:
		choice, err := backups.ParseChoice(at, a.Time())
		if err != nil {
			return choice, app.Usage(c, "--at: %v", err)
		}
		return choice, nil
	case len(args) > 0:
		return parsePoint(c, args[0])
	}
	return points.Choice{}, nil
}

func verdicts(v *backups.Verdict) app.List[*backups.Verdict] {
	return app.List[*backups.Verdict]{
		Items: []*backups.Verdict{v},
		Columns: []app.Column[*backups.Verdict]{
			{Name: "point"}, {Name: "complete"}, {Name: "intact"}, {Name: "read_bytes"}, {Name: "newest_whole_point"},
		},
	}
}

func printVerdict(w io.Writer, v *backups.Verdict) {
	if v.Intact {
		fmt.Fprintf(w, "point %s is intact: %s, %s read\n", v.Name, humanize.Count(v.Topics, "topic"), humanize.Bytes(v.Read))
		return
	}

	_ = app.PrintTable(w, false, v.Damage, []app.Column[points.Damage]{
		{Name: "object"},
		{Name: "records_of", Text: func(d points.Damage) string {
			if d.Topic == "" {
				return "-"
			}
			return fmt.Sprintf("%s:%d", d.Topic, d.Partition)
		}},
		{Name: "reason"},
	})
}
