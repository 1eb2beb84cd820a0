package schemacmd

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/subjects"
)

func compat(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "compat [SUBJECT]", Short: "Show, set or reset the compatibility level of a subject, or the default", Args: app.AtMostOne,
		Example: `  klamm schema compat orders-value
  klamm schema compat orders-value --set FULL_TRANSITIVE
  klamm schema compat orders-value --reset
  klamm schema compat --set BACKWARD            # the default for all subjects`,
		Long: "Show, set or reset a compatibility level. With BACKWARD, a new schema must read data of the latest\n" +
			"version. With FORWARD, the latest version must read data of the new schema. FULL requires both, and\n" +
			"NONE neither. The _TRANSITIVE levels compare with every version.",
	}
	form, dry := app.OutputFlag(c), app.DryRunFlag(c)
	set := c.Flags().String("set", "", "new level, such as BACKWARD, FORWARD, FULL or NONE")
	_ = c.RegisterFlagCompletionFunc("set", app.CompleteValues(subjects.Levels()...))
	reset := c.Flags().Bool("reset", false, "remove the level and the other settings at this place, so that the default applies")
	return withRegistry(a, c, func(ctx context.Context, r *subjects.Registry, args []string) error {
		subject, name := "", "the default level"
		if len(args) > 0 {
			subject, name = args[0], "the level of subject "+args[0]
		}
		current, err := r.Level(ctx, subject)
		if err != nil {
			return err
		}
		var change func() error
		var verb, to string
		switch {
		case c.Flags().Changed("set") && *reset:
			return app.Usage(c, "--set and --reset cannot be combined")
		case c.Flags().Changed("set"):
			level, err := subjects.ParseLevel(*set)
			if err != nil {
				return err
			}
			verb, to, change = "set", " to "+level.String(), func() error { return r.SetLevel(ctx, subject, level) }
		case *reset:
			verb, change = "reset", func() error { return r.ResetLevel(ctx, subject) }
		}
		if change != nil {
			before := current.Level
			if !*dry {
				if err := change(); err != nil {
					return err
				}
				if current, err = r.Level(ctx, subject); err != nil {
					return err
				}
			}
			a.Say("%s %s from %s%s", app.Verb(*dry, verb, "would "+verb), name, before, to)
		}
		l := app.List[subjects.Compatibility]{
			Items: []subjects.Compatibility{current},
			Columns: []app.Column[subjects.Compatibility]{
				{Name: "subject"}, {Name: "level"}, {Name: "source"},
			},
			ID: func(c subjects.Compatibility) string { return c.Level },
		}
		return app.PrintPages(a, form, 1, l, func(w io.Writer, _ subjects.Compatibility) { _ = app.PrintTable(w, false, l.Items, l.Columns) })
	})
}
