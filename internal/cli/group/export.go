package group

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/offsetmap"
	"github.com/klamm/klamm/internal/client/shares"
	"github.com/klamm/klamm/internal/foundation/text"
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
			found, err := collect(ctx, a, cl, names, *layout)
			if err != nil {
				return err
			}

			offsets := found.offsets
			if *layout == formJSON {
				if err := groups.Identify(ctx, cl, offsets); err != nil {
					return err
				}
			}

			w := bufio.NewWriter(a.Out)
			enc := app.Encoder(w)
			for _, o := range offsets {
				if *layout == formJSON {
					err = enc.Encode(o)
				} else {
					cells := []string{text.EscapeFormula(o.Group), o.Topic, fmt.Sprint(o.Partition), fmt.Sprint(o.Offset)}
					if len(names) == 1 {
						cells = cells[1:]
					}
					_, err = w.WriteString(text.FormatRow(cells...))
				}
				if err != nil {
					return err
				}
			}
			if err := w.Flush(); err != nil {
				return err
			}
			a.Say("exported %s of %s", humanize.Count(len(offsets), "offset"), humanize.Count(found.groups, "group"))
			return app.Partly(a, found.groups, found.fails)
		})
	}
	return c
}

// collection is what export has found.
type collection struct {
	offsets []groups.Committed
	groups  int
	fails   []*failure.Error
}

// collect returns the offsets of some groups, or of all groups if there are no names.
func collect(ctx context.Context, a *app.App, cl *client.Client, names []string, layout string) (c collection, _ error) {
	shared, err := shares.Among(ctx, cl, names)
	if err != nil && len(names) == 0 { // with names, DescribeAll reports each share group
		return c, failure.Wrap(err, "could not list the groups")
	}
	if layout == formCSV && len(shared) > 0 {
		a.Say("warning: only -f jsonl includes share groups; leaving out %s", humanize.List(shared))
		shared = nil
	}

	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(shared, name) })
	if len(names) == 0 || len(others) > 0 {
		pages, fails, err := groups.DescribeAll(ctx, cl, others, groups.WithOffsets)
		if err != nil {
			return c, err
		}
		c = collection{offsets: groups.CommittedOffsets(pages), groups: len(pages), fails: fails}
	}

	offsets, fails := shares.Export(ctx, cl, shared)
	c.offsets = append(c.offsets, offsets...)
	c.groups += len(shared) - len(fails)
	c.fails = append(c.fails, fails...)
	return c, nil
}

// load returns klamm group import.
func load(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "import [FILE]", Short: "Move groups to exported offsets", Args: cobra.MaximumNArgs(1),
		Long: "Move groups to the offsets in a file or on standard input, which klamm group export or\n" +
			"kafka-consumer-groups --export wrote. Without --apply, the command only shows the plan.\n\n" +
			"If klamm topic import has given a topic's records new offsets, the groups follow their records.\n" +
			"CSV has no topic ids, so add --offsets original if it is from the exported topic.",
		Example: "  klamm group import billing.jsonl             # shows the plan\n  klamm group import billing.jsonl --apply\n  klamm group export billing | klamm group import --group shadow --apply\n  klamm group import offsets.csv --group billing",
	}
	form := app.OutputFlag(c)
	into := c.Flags().String("group", "", "group to move, instead of those in the file")
	apply := c.Flags().Bool("apply", false, "carry out the plan")
	numberings := []string{string(groups.Detect), string(groups.Original), string(groups.Current)}
	numbering := c.Flags().String("offsets", string(groups.Detect),
		"which offsets of an imported topic the file has: auto, original or current")
	_ = c.RegisterFlagCompletionFunc("offsets", app.CompleteValues(numberings...))
	mapFiles := c.Flags().StringArray("offset-map", nil, "file in which klamm topic import saved offsets (repeatable)")
	dry := app.DryRunFlag(c)
	_ = c.RegisterFlagCompletionFunc("group", a.CompleteGroups())
	c.RunE = func(c *cobra.Command, args []string) error {
		if !slices.Contains(numberings, *numbering) {
			return app.Usage(c, "--offsets %s: expected auto, original or current", *numbering)
		}

		o := groups.ImportOptions{Numbering: groups.Numbering(*numbering), Note: a.Say}
		for _, name := range *mapFiles {
			m, err := readOffsetMap(name)
			if err != nil {
				return failure.Input(err, "could not read the offset map %s", name)
			}
			o.Map = append(o.Map, m...)
		}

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
		offsets, err := groups.ReadCommitted(in, *into, "")
		if err != nil {
			return failure.Input(err, "could not read offsets from %s", name)
		}
		if len(offsets) == 0 {
			a.Say("%s has no offsets", name)
			return nil
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			// A cluster without share groups still gets the other groups.
			var fails []*failure.Error
			o.Shares, fails = shares.BeginImport(ctx, cl, offsets)
			offsets = slices.DeleteFunc(offsets, func(offset groups.Committed) bool {
				_, found := o.Shares[offset.Group]
				return offset.Share && !found
			})

			plans, missing, err := groups.PlanImport(ctx, cl, offsets, o)
			if err != nil {
				return err
			}
			if len(missing) > 0 {
				a.Say("warning: leaving out the topics that do not exist: %s", humanize.List(missing))
			}

			if err := carryOut(ctx, a, cl, c, form, plans, *apply && !*dry); err != nil {
				for _, f := range fails {
					app.PrintFailure(f, a.Err)
				}
				return err
			}
			if err := app.Partly(a, len(plans), fails); err != nil || len(missing) == 0 {
				return err
			}
			return &failure.Error{
				Code: failure.CodePartly,
				What: "the offsets of " + humanize.Count(len(missing), "missing topic") + " were left out",
				Try:  "klamm topic import " + missing[0] + " --file FILE, and then this command again",
			}
		})
	}
	return c
}

func readOffsetMap(name string) (m offsetmap.Map, err error) {
	err = text.ReadSavedJSON(name, &m)
	return m, err
}
