package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/erasures/copies"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// listErasures returns klamm topic erasures.
func listErasures(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "erasures [NAME...]", Short: "Show how far erasures are, and what still has a copy",
		Example: `  klamm topic erasures                             # from the last 30 days
  klamm topic erasures orders --wait               # until no disk has their records
  klamm topic erasures --request k3f9a2xq7m -o json`,
	}

	var filter erasing.Filter
	form := app.OutputFlag(c)
	c.Flags().StringVar(&filter.Request, "request", "", "only the erasures of this request")
	wait := c.Flags().Bool("wait", false, "return when no disk of the cluster has their records")
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("request", cobra.NoFileCompletions)

	c.RunE = func(c *cobra.Command, names []string) error {
		ctx, cancel := a.Limit(c.Context())
		defer cancel()
		cl, err := a.Client(ctx, c)
		if err != nil {
			return err
		}
		defer cl.Close()

		filter.Topics = names
		if *wait {
			if err := awaitErasures(ctx, a, cl, filter); err != nil {
				return err
			}
		}
		return printErasures(ctx, a, form, cl, filter)
	}
	return c
}

// awaitErasures waits until some erasures are done, and shows what they wait for.
func awaitErasures(ctx context.Context, a *app.App, cl *client.Client, filter erasing.Filter) error {
	progress := a.Progress("erasing", 0)
	defer progress.Done()

	awaited := ""
	err := erasures.Await(ctx, cl, filter, func(pending []erasures.Erasure) {
		if copies := pending[0].Copies; len(copies) > 0 {
			awaited = copies[0].String()
			progress.Show("waiting for " + awaited)
		}
	})
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return &failure.Error{
			Code: failure.CodeTimeout,
			What: "the erasure is not done yet, and goes on",
			Why:  awaited,
			Try:  "klamm topic erasures --wait",
		}
	}
	return err
}

func printErasures(ctx context.Context, a *app.App, form *app.Form, cl *client.Client, filter erasing.Filter) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout())
	defer cancel()

	all, notes, err := copies.Describe(ctx, cl, filter, a.SQLServer())
	if err != nil {
		return err
	}
	if len(all) == 0 && filter.Request != "" {
		return failure.NotFound("erasure", filter.Request, "klamm topic erasures, which lists the last 30 days")
	}
	if len(all) > 0 {
		inTables := findTableCopies(ctx, a, cl)
		inTables.AddTo(all)
		notes = append(notes, inTables.Notes...)
	}

	list := app.List[erasures.Erasure]{Items: all, Columns: []app.Column[erasures.Erasure]{
		{Name: "request"}, {Name: "topic"}, {Name: "records"},
		{Name: "requested", JSON: "requested_at", Text: func(e erasures.Erasure) string {
			return humanize.Ago(a.Time().Sub(e.At))
		}},
		{Name: "requested_by", Wide: true},
		{Name: "state", JSON: "done", Text: stateOfErasure},
	}}
	if err := app.PrintFound(a, form, list, nil, "no records were erased in the last 30 days"); err != nil {
		return err
	}

	if form.Human() {
		printCopies(a.Out, all)
	}
	for _, note := range notes {
		a.Say("%s", note)
	}
	return nil
}

// findTableCopies assumes no default port, where the worker of another cluster may listen.
func findTableCopies(ctx context.Context, a *app.App, cl *client.Client) tables.Copies {
	var w *connectclient.Client
	if known, err := a.Environment(); err == nil && known.Connect != "" {
		w = &connectclient.Client{URL: strings.TrimRight(known.Connect, "/"), HTTP: cl.Config.HTTPClient(), Timeout: a.Timeout()}
	}
	return tables.FindCopies(ctx, cl, w)
}

func stateOfErasure(e erasures.Erasure) string {
	if e.Done {
		return "off all disks"
	}
	return "under way"
}

// printCopies lists the copies of each erasure that has any.
func printCopies(w io.Writer, all []erasures.Erasure) {
	for _, e := range all {
		if len(e.Copies) > 0 {
			fmt.Fprintf(w, "\nWhat may still have the records of %s in %s:\n", e.Request, e.Topic)
		}
		for _, c := range e.Copies {
			fmt.Fprintf(w, "  %s\n", c)
		}
	}
}
