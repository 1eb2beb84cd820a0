// Package job has the commands for jobs that have stopped at a loss.
package job

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/stops"
)

// Noun returns klamm job.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("job", "jobs", "List the jobs that have stopped at a loss, and let them continue", `  klamm job list
  klamm job accept 3f9c2a1b7d04`,
		list(a), accept(a))
}

// list returns klamm job list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List the jobs that have stopped at a loss", Args: app.Exactly(),
		Long: "List the connectors, queries, views, stream applications and flows that have stopped, because they\n" +
			"could only continue with a wrong result. Each row has the id that klamm job accept takes.",
		Example: "  klamm job list\n  klamm job list -o wide",
	}
	form := app.OutputFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		all, err := listAll(ctx, cl)
		if err != nil {
			return err
		}

		if len(all) == 0 && form.Human() {
			a.Say("no job has stopped at a loss")
			return nil
		}

		age := func(s stops.Stop) string { return humanize.Age(new(time.Since(s.Since).Seconds())) }
		return app.PrintList(a, form, app.List[stops.Stop]{
			Items: all,
			Columns: []app.Column[stops.Stop]{
				{Name: "id"},
				{Name: "kind"},
				{Name: "job"},
				{Name: "age", JSON: "since", Text: age},
				{Name: "position"},
				{Name: "cause"},
				{Name: "remedy", Wide: true},
			},
		})
	})
	return c
}

// accept returns klamm job accept.
func accept(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "accept ID|JOB", Short: "Accept a loss, so that its job continues past it", Args: app.Exactly("ID|JOB"),
		Long: "Accept the loss with an id from a job's error or from klamm job list. The job continues past that loss,\n" +
			"and stops again at the next one. Connectors, queries and views continue by themselves; start a program\n" +
			"of your own again. With the name of a job, accept all its listed losses, after a confirmation.",
		Example: "  klamm job accept 3f9c2a1b7d04 --dry-run\n  klamm job accept 3f9c2a1b7d04\n  klamm job accept archive -y",
	}
	harm := app.HarmFlags(c)
	force := c.Flags().Bool("force", false, "accept an id that is not listed, because its job could not store it")

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		chosen, err := choose(ctx, cl, args[0], *force)
		if err != nil {
			return err
		}

		for _, s := range chosen {
			if s.Job != "" {
				a.Say("%s %s %s continue past %s: %s", s.Kind, s.Job, harm.Will(), s.Position, s.Cause)
			}
		}
		if *harm.DryRun {
			return nil
		}

		// An id is a confirmation in itself, because it stands for the one loss that the user has seen.
		if chosen[0].ID != args[0] || a.Protected() != "" {
			if err := confirm(a, harm, args[0]); err != nil {
				return err
			}
		}

		if err := stops.Accept(ctx, cl, chosen); err != nil {
			return err
		}

		for _, s := range chosen {
			a.Say("accepted the loss %s", s.ID)
		}
		return nil
	})
	return c
}

// listAll refuses to call the list empty while no job can be in it.
func listAll(ctx context.Context, cl *client.Client) ([]stops.Stop, error) {
	if err := stops.CheckLevel(ctx, cl); err != nil {
		return nil, err
	}

	return stops.List(ctx, cl)
}

func choose(ctx context.Context, cl *client.Client, idOrJob string, force bool) ([]stops.Stop, error) {
	all, err := listAll(ctx, cl)
	if err != nil {
		return nil, err
	}

	chosen, err := stops.Find(all, idOrJob)
	if unlisted, isID := stops.Unlisted(idOrJob); err != nil && force && isID {
		return []stops.Stop{unlisted}, nil
	}
	return chosen, err
}

func confirm(a *app.App, harm *app.Harm, name string) error {
	err := harm.Ask(a, name, "accept the loss")
	if err == nil {
		return nil
	}

	refusal := failure.From(err)
	refusal.What = "no loss was accepted"
	if a.Protected() == "" && !a.Interactive() {
		refusal.Why = "accepting all losses of a job needs confirmation"
	}
	return refusal
}
