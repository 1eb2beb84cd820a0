package group

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/text"
)

// The formats of export.
const (
	formJSON = "jsonl"
	formCSV  = "csv"
)

// export returns klamm group export.
func export(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "export [NAME...]", Short: "Export the committed offsets of groups", Args: cobra.ArbitraryArgs,
		Long: "Write the committed offsets of groups to standard output. Without NAME, it exports all groups.\n" +
			"The CSV format is the one that kafka-consumer-groups --reset-offsets --from-file reads.",
		Example: "  klamm group export billing > billing.jsonl   # for klamm group import\n  klamm group export > all.jsonl\n  klamm group export billing -f csv",
	}
	layout := c.Flags().StringP("format", "f", formJSON, "output format: jsonl or csv")
	_ = c.RegisterFlagCompletionFunc("format", app.CompleteValues(formJSON, formCSV))
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		if *layout != formJSON && *layout != formCSV {
			return app.Usage(c, "-f %s: the formats are jsonl and csv", *layout)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails, err := groups.DescribeAll(ctx, cl, names, groups.WithOffsets)
			if err != nil {
				return err
			}
			w := bufio.NewWriter(a.Out)
			enc, n := app.Encoder(w), 0
			for _, p := range pages {
				for _, o := range p.Offsets {
					if o.Committed < 0 {
						continue
					}
					n++
					var err error
					if *layout == formJSON {
						err = enc.Encode(groups.Committed{Group: p.Group, Topic: o.Topic, Partition: o.Partition, Offset: o.Committed})
					} else {
						cells := []string{text.EscapeFormula(p.Group), o.Topic, fmt.Sprint(o.Partition), fmt.Sprint(o.Committed)}
						if len(names) == 1 {
							cells = cells[1:]
						}
						_, err = w.WriteString(text.FormatRow(cells...))
					}
					if err != nil {
						return err
					}
				}
			}
			if err := w.Flush(); err != nil {
				return err
			}
			a.Say("exported %s of %s", humanize.Count(n, "offset"), humanize.Count(len(pages), "group"))
			return app.Partly(a, len(pages), fails)
		})
	}
	return c
}

// load returns klamm group import.
func load(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "import [FILE]", Short: "Move groups to exported offsets", Args: cobra.MaximumNArgs(1),
		Long: "Move groups to the offsets in a file or on standard input, which klamm group export or\n" +
			"kafka-consumer-groups --export wrote. Without --apply, the command only shows the plan.",
		Example: "  klamm group import billing.jsonl             # shows the plan\n  klamm group import billing.jsonl --apply\n  klamm group export billing | klamm group import --group shadow --apply\n  klamm group import offsets.csv --group billing",
	}
	form := app.OutputFlag(c)
	into := c.Flags().String("group", "", "group to move, instead of those in the file")
	apply := c.Flags().Bool("apply", false, "carry out the plan")
	dry := app.DryRunFlag(c)
	_ = c.RegisterFlagCompletionFunc("group", a.CompleteGroups())
	c.RunE = func(c *cobra.Command, args []string) error {
		in, name := a.In, "standard input"
		if len(args) > 0 && args[0] != "-" {
			file, err := os.Open(args[0])
			if errors.Is(err, os.ErrNotExist) {
				return failure.NotFound("file", args[0], "")
			}
			if err != nil {
				return failure.Input(err, "could not read %s", args[0])
			}
			defer file.Close()
			in, name = file, args[0]
		} else if app.IsTerminal(a.In) {
			a.Say("reading offsets from the terminal; press Ctrl-D at the end")
		}
		goals, names, err := groups.ReadOffsets(in, *into, "")
		if err != nil {
			return failure.Input(err, "could not read offsets from %s", name)
		}
		if len(names) == 0 {
			a.Say("%s has no offsets", name)
			return nil
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			var plans []groups.Plan
			for _, g := range names {
				p, err := groups.PlanSeek(ctx, cl, g, groups.Target{Offsets: goals[g]})
				if err != nil {
					return err
				}
				plans = append(plans, p)
			}
			return carryOut(ctx, a, cl, c, form, plans, *apply && !*dry)
		})
	}
	return c
}
