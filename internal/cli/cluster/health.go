package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/foundation/text"
)

// furtherTimeout keeps coordinators that do not answer from holding up the other results.
const furtherTimeout = 15 * time.Second

// healthCommand returns klamm cluster health.
func healthCommand(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "health", Short: "Check the health of the cluster", Args: app.Exactly(),
		Long: "Check the health of the cluster, its services, connectors and queries, and look for stuck groups. " +
			"The exit\ncode is 6 if a check fails. A warning does not fail, and neither does a check that is unknown because\n" +
			"of a timeout or a missing right.\n\n" +
			"With --wait, the command ends when the cluster is healthy: all nodes serve clients, all voters vote\n" +
			"and all replicas are in sync. In a rolling restart, the next node may stop then.\n" +
			"It does not wait for services, connectors, queries or the balancer.",
		Example: `  klamm cluster health
  klamm cluster health --wait --timeout 5m              # then the next node may stop
  klamm cluster health --exit-when ready --timeout 1m   # the same
  klamm cluster health --watch`,
	}
	form := app.OutputFlag(c)
	when := c.Flags().String("exit-when", "", "wait for a state, at most for --timeout: ready")
	wait := c.Flags().Bool("wait", false, "wait until the next node of a rolling restart may stop, at most for --timeout")
	free := c.Flags().Int("min-free", 5, "required free space on each disk, in percent")
	_ = c.RegisterFlagCompletionFunc("exit-when", app.CompleteValues("ready"))
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *when != "" && *when != "ready" {
			return app.Usage(c, "--exit-when %s: the only state is ready", *when)
		}
		if *free < 0 || *free > 100 {
			return app.Usage(c, "--min-free %d: must be from 0 to 100", *free)
		}
		var checks health.Report
		var err error
		waits := *when != "" || *wait
		if !waits {
			checks, err = examine(a, c, *free, explain.CheckGroups)
		} else {
			checks, err = await(a, c, *free)
		}
		if checks == nil {
			return err
		}
		if *wait && err == nil && form.Human() {
			a.Say("all replicas are in sync; the next node may stop")
			for _, k := range checks {
				if k.Check == health.SingleCopies && k.Status == health.StatusWarning {
					a.Say("note: partitions with one replica are offline while its node is down: %s", k.Detail)
				}
				if k.Check == health.Services && (health.Report{k}).Err() != nil {
					a.Say("note: a service cannot do its work: %s", k.Detail)
				}
				if k.Check == health.Balancer && (health.Report{k}).Err() != nil {
					a.Say("note: the balancer has %s", k.Detail)
				}
				if k.IsUnknown() && k.HoldsUpRestart() {
					a.Say("note: the check %s is unknown: %s", k.Check, k.Headline())
				}
			}
			return nil
		}
		if err := app.PrintList(a, form, app.List[health.Result]{
			Items: checks,
			Columns: []app.Column[health.Result]{
				{Name: "check", Text: func(r health.Result) string {
					if form.Human() {
						return strings.ReplaceAll(r.Check, "_", " ")
					}
					return r.Check
				}},
				{Name: "status"},
				{Name: "detail", Text: func(r health.Result) string {
					if form.Human() {
						return r.Headline()
					}
					return r.Detail
				}},
				{Name: "try"},
			},
		}); err != nil {
			return err
		}
		if form.Human() {
			printRest(a.Out, checks)
		}
		if err == nil && !waits {
			err = checks.Err()
		}
		if err == nil && form.Human() && checks.Err() == nil {
			sum(a, checks)
		}
		if err != nil && c.Flags().Changed("watch") {
			// With --watch, a failed check does not end the command.
			app.PrintFailure(failure.From(err), a.Err)
			return nil
		}
		return err
	}
	a.Watchable(c)
	return c
}

// printRest prints the lines of the details that the table has left out, because they would make every row as wide.
func printRest(w io.Writer, checks health.Report) {
	for _, k := range checks {
		lines := strings.Split(k.Detail, "\n")[1:]
		if len(lines) > 0 {
			fmt.Fprintf(w, "\n%s:\n", strings.ReplaceAll(k.Check, "_", " "))
		}
		for _, line := range lines {
			fmt.Fprintf(w, "  %s\n", text.Visible(line))
		}
	}
}

// sum says in a sentence what a cluster without failed checks still lacks, and what is not known.
func sum(a *app.App, checks health.Report) {
	var unknown []string
	for _, k := range checks {
		if k.IsUnknown() {
			unknown = append(unknown, strings.ReplaceAll(k.Check, "_", " "))
		}
	}

	if i := slices.IndexFunc(checks, func(k health.Result) bool { return k.Status == health.StatusWarning }); i >= 0 {
		verdict := "healthy, with a warning"
		if len(unknown) > 0 { // those checks may hide a failure
			verdict = "warning"
		}
		a.Say("%s: %s; try: %s", verdict, text.Visible(checks[i].Headline()), text.Visible(checks[i].Try))
	}
	if len(unknown) > 0 {
		a.Say("no check has failed, but %s %s unknown", humanize.List(unknown), humanize.Pick(len(unknown), "is", "are"))
	}
}

// await repeats the checks until all are ok. The cluster need not answer at first.
func await(a *app.App, c *cobra.Command, free int) (checks health.Report, err error) {
	whole := c.Context()
	ctx, cancel := context.WithTimeout(whole, a.Timeout())
	defer cancel()
	c.SetContext(ctx) // limits every attempt too
	defer c.SetContext(whole)
	delays := backoff.New(50*time.Millisecond, time.Second)
	for {
		now, err := examine(a, c, free, nil)
		if now != nil {
			checks = now
		}
		if err == nil && now.OfNodes().Err() == nil {
			return now, nil
		}
		var f *failure.Error
		if errors.As(err, &f) && f.Code != failure.CodeUnreachable && f.Code != failure.CodeTimeout {
			return nil, err
		}
		if !delays.Wait(ctx) {
			late := &failure.Error{Code: failure.CodeTimeout, What: "the cluster is not ready after " + humanize.Duration(a.Timeout()), Try: "a longer --timeout"}
			switch v := checks.OfNodes().Err(); {
			case checks != nil && v != nil:
				late.Why = failure.From(v).Why
			case err != nil:
				late.Why = failure.From(err).Error()
			}
			return checks, late
		}
	}
}

// furtherChecks are checks that waiting for the nodes does not need.
type furtherChecks func(context.Context, *client.Client) health.Report

// examine runs the checks of package health, and then further, which may be nil.
func examine(a *app.App, c *cobra.Command, free int, further furtherChecks) (checks health.Report, err error) {
	err = a.Run(c, func(ctx context.Context, cl *client.Client) error {
		known, err := a.Environment()
		if err != nil {
			return err
		}
		checks, err = health.Check(ctx, cl, health.Options{
			MinFree:  free,
			Services: health.NamedServices{Registry: known.Registry, Connect: known.Connect, SQL: known.SQL},
		})
		if err == nil && further != nil {
			limited, cancel := context.WithTimeout(ctx, furtherTimeout)
			defer cancel()
			checks = append(checks, further(limited, cl)...)
		}
		return err
	})
	return checks, err
}
