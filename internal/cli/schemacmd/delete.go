package schemacmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/subjects"
)

func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete SUBJECT", Short: "Delete a subject or one of its versions", Args: app.Exactly("SUBJECT"),
		Example: `  klamm schema delete orders-value --version 2
  klamm schema delete orders-value --dry-run
  klamm schema delete orders-value --permanent --confirm orders-value`,
		Long: "Delete a subject or one of its versions. By default the deletion is soft: the registry keeps the\n" +
			"schemas and their ids, so existing records can still be decoded.",
	}
	harm := app.HarmFlags(c)
	version := c.Flags().String("version", "", "delete only this version: a number, or latest")
	permanent := c.Flags().Bool("permanent", false, "also remove the schemas, after which their records cannot be decoded")
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) error {
		subject, number := args[0], 0
		numbers, err := r.Numbers(ctx, subject, *permanent)
		if err != nil {
			return err
		}
		what := fmt.Sprintf("subject %s with %s", subject, humanize.Count(len(numbers), "version"))
		if c.Flags().Changed("version") { // an empty variable in a script must not select the whole subject
			if number, err = subjects.ParseVersion(*version); err != nil {
				return err
			}
			v, err := r.Get(ctx, subject, number, *permanent)
			if err != nil {
				return err
			}
			number, what = v.Version, fmt.Sprintf("version %d of subject %s", v.Version, subject)
		}
		harm.Warning = "Existing records can still be decoded"
		did, verb := "soft-deleted", "soft-delete"
		if *permanent {
			harm.Warning = "Records that need these schemas can never be decoded again"
			did, verb = "permanently deleted", "permanently delete"
		}
		if !*harm.DryRun {
			if err := harm.Ask(a, subject, verb+" "+what); err != nil {
				return app.ConfirmAll(err, []string{humanize.Quote(subject)})
			}
			if err := r.Delete(ctx, subject, number, *permanent); err != nil {
				return err
			}
		}
		a.Say("%s %s", app.Verb(*harm.DryRun, did, "would "+verb), what)
		return nil
	})
}
