package planning

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/restore"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// StoreFlags are the flags of a command that restores from the store of tiered storage.
type StoreFlags struct {
	// From is the value of --from-store.
	From string
	// Again is the value of --again, if the command has that flag.
	Again bool
	// Latest is the value of --latest, if the command has that flag.
	Latest bool
	// Replace and Skip are the values of --replace and --skip, if the command has them.
	Replace bool
	Skip    []string
	// OwnPoints lets --at without --from-store choose a point of the cluster itself.
	OwnPoints bool

	at       string
	takeOver bool
	settings []string
}

// AddStoreFlags adds --from-store, --at, --take-over and --set to a command.
func AddStoreFlags(a *app.App, c *cobra.Command) *StoreFlags {
	f := new(StoreFlags)
	flags := c.Flags()
	flags.StringVar(&f.From, "from-store", "",
		"restore what `CLUSTER` has in the store; klamm cluster stored lists the ids")
	flags.StringVar(&f.at, "at", "", "use this restore point, or the newest complete one of this `TIME` or earlier")
	flags.BoolVar(&f.takeOver, "take-over", false, "let retention delete the old cluster's objects; never for a drill")
	flags.StringArrayVar(&f.settings, "set", nil, "configuration of the restored topics as key=value (repeatable)")
	_ = c.RegisterFlagCompletionFunc("from-store", CompleteStored(a))
	_ = c.RegisterFlagCompletionFunc("at", CompletePoints(a, &f.From))
	_ = c.RegisterFlagCompletionFunc("set", a.CompleteTopicConfigs(false))
	return f
}

// CompleteStored completes the clusters in the store.
func CompleteStored(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		catalog, err := tiers.Catalog(ctx, cl, tiering.CatalogQuery{})
		if err != nil {
			return nil
		}
		return client.Map(catalog.Clusters, func(c tiering.StoredCluster) string {
			return tiers.Name(c, catalog.Clusters)
		})
	})
}

// CompletePoints completes the restore points of a cluster in the store, or of the cluster itself if that is "".
func CompletePoints(a *app.App, cluster *string) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		listing, err := backups.List(ctx, cl, *cluster)
		if err != nil {
			return nil
		}

		var words []string
		for _, p := range listing.Points {
			words = append(words, p.Name)
			if p.Label != "" {
				words = append(words, p.Label)
			}
		}
		return words
	})
}

// Used reports whether the command line has any of the flags.
func (f *StoreFlags) Used(c *cobra.Command) bool {
	return c.Flags().Changed("from-store") || c.Flags().Changed("at") || f.takeOver || f.settings != nil || f.Replace
}

// Restore runs a restore with the flags' options, and prints its result.
func (f *StoreFlags) Restore(
	a *app.App, c *cobra.Command, form *app.Form, dry bool,
	run func(context.Context, *client.Client, restore.Options) (*restore.Result, error),
) error {
	o, err := f.options(c, a.Time())
	if err != nil {
		return err
	}
	o.DryRun = dry

	return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
		progress := a.Progress("", 0)
		o.Progress = progress.Show
		result, err := run(ctx, cl, o)
		progress.Done()
		if result == nil {
			return err
		}

		if err := printRestored(a, form, result, dry); err != nil {
			return err
		}
		if err != nil {
			a.Say("the restore is incomplete; run the same command again to continue")
			return err
		}
		return reportFailures(a, result, dry)
	})
}

// reportFailures keeps the code of each failure, so that a cause has the same one whatever else was restored.
func reportFailures(a *app.App, result *restore.Result, dry bool) error {
	if len(result.Items) == 0 || len(result.Failures) == 0 {
		return app.Partly(a, 0, result.Failures)
	}

	for _, f := range result.Failures {
		app.PrintFailure(f, a.Err)
	}
	return &failure.Error{
		Code: failure.CodePartly,
		What: "the restore " + app.Verb(dry, "is", "would be") + " incomplete: " +
			humanize.Count(len(result.Failures), "failure"),
	}
}

func (f *StoreFlags) options(c *cobra.Command, now time.Time) (restore.Options, error) {
	o := restore.Options{
		From:     f.From,
		Latest:   f.Latest,
		TakeOver: f.takeOver,
		Again:    f.Again,
		Replace:  f.Replace,
		Skip:     f.Skip,
		Configs:  map[string]string{},
	}

	hasAt := c.Flags().Changed("at")
	ownPoint := f.OwnPoints && hasAt && !f.takeOver && !c.Flags().Changed("from-store")
	if f.Replace && f.From == "" && !hasAt {
		return o, app.Usage(c, "--replace needs a restore point; choose one with --at, which klamm backup list lists")
	}
	if f.From == "" && !ownPoint {
		return o, app.Usage(c, "name the old cluster with --from-store CLUSTER; klamm cluster stored lists the ids")
	}
	if hasAt && f.Latest {
		return o, app.Usage(c, "--at chooses a restore point, and --latest uses none; give one of them")
	}

	if hasAt {
		choice, err := backups.ParseChoice(f.at, now)
		if err != nil {
			return o, app.Usage(c, "--at: %v", err)
		}
		o.Point = choice.Point
		o.At = choice.At
		o.Name = choice.Name
	}

	for _, setting := range f.settings {
		key, value, ok := strings.Cut(setting, "=")
		if !ok || key == "" {
			return o, app.Usage(c, "--set %s: write key=value, such as retention.ms=-1", setting)
		}
		if key == tiering.KeyEnable || key == tiering.KeyRestoreFrom || key == tiering.KeyTakeOver {
			return o, app.Usage(c, "--set %s: the restore sets this key itself", key)
		}
		o.Configs[key] = value
	}
	return o, nil
}

func printRestored(a *app.App, form *app.Form, result *restore.Result, dry bool) error {
	if len(result.Items) > 0 {
		a.Say("%s from cluster %s in %s", app.Verb(dry, "restored", "would restore"), result.Cluster.ID, result.Store)
	}
	if len(result.Items) > 0 || !form.Human() {
		err := app.PrintList(a, form, app.List[restore.Item]{
			Items:   result.Items,
			ID:      func(i restore.Item) string { return i.Name },
			Columns: []app.Column[restore.Item]{{Name: "kind"}, {Name: "name"}, {Name: "result"}, {Name: "detail"}},
		})
		if err != nil {
			return err
		}
	}

	for _, note := range result.Notes {
		a.Say("%s", note)
	}
	return nil
}
