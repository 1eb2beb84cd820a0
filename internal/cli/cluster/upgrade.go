package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/features"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// upgrade returns klamm cluster upgrade.
func upgrade(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "upgrade", Short: "Raise all feature levels, once every node runs the new release", Args: app.Exactly(),
		Example: "  klamm cluster upgrade --dry-run\n  klamm cluster upgrade",
		Long: "Raise each feature level to the highest that every node supports. This turns on what a new release\n" +
			"has added, and ends the way back: older releases can no longer join the cluster. The command fails\n" +
			"if some nodes run an older release than others. It installs nothing, and leaves kraft.version as it is.",
	}
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)

	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		all, err := features.Describe(ctx, cl)
		if err != nil {
			return err
		}

		changes := features.Upgrade(all)
		if !*dry {
			if err := features.Apply(ctx, cl, changes); err != nil {
				return err
			}
		}

		// A dry run also shows the changes that the controller would refuse.
		if err := printChanges(a, form, changes); err != nil {
			return err
		}
		if *dry {
			if err := features.Validate(ctx, cl, changes); err != nil {
				return err
			}
		}

		tooOld := checkReleases(all)
		if len(changes) > 0 {
			a.Say("%s %s", app.Verb(*dry, "raised", "would raise"), humanize.Count(len(changes), "feature level"))
			sayConsequences(a, changes)
		} else if tooOld == nil {
			a.Say("nothing to raise: the feature levels are the highest that the nodes support")
		}
		return tooOld
	})
	return c
}

func printChanges(a *app.App, form *app.Form, changes []features.Change) error {
	if len(changes) == 0 && form.Human() {
		return nil
	}
	return app.PrintList(a, form, app.List[features.Change]{
		Items:   changes,
		Columns: []app.Column[features.Change]{{Name: "feature"}, {Name: "from_level"}, {Name: "to_level"}},
	})
}

// sayConsequences says what raised levels start, and how to go back. The first two are low only under a controller of
// releases.Oldest.
func sayConsequences(a *app.App, changes []features.Change) {
	if slices.ContainsFunc(changes, func(c features.Change) bool { return c.Feature == releases.BalancerFeature }) {
		a.Say("this lets the balancer move partitions, unless it is paused; klamm cluster balancer shows what it does")
	}
	if slices.ContainsFunc(changes, func(c features.Change) bool { return c.Feature == releases.BackupFeature && c.From == 0 }) {
		a.Say("a cluster with a store now takes restore points; they upload compacted topics, including connectors' secrets, " +
			"unless you set klamm.backup.scope=none")
	}
	if slices.ContainsFunc(changes, func(c features.Change) bool { return c.Feature == releases.Feature }) {
		a.Say("with %s raised, the cluster cannot go back to an earlier release", releases.Feature)
	}

	for _, c := range changes {
		if !c.Own {
			a.Say("to go back, if the cluster allows it: klamm kafka-features --bootstrap-server HOST:PORT downgrade "+
				"--feature %s=%d",
				c.Feature, c.From)
		}
	}
}

// checkReleases returns a failure that names the nodes that support less than others.
func checkReleases(all []features.Feature) error {
	var old []int32
	var levels []string
	for _, f := range all {
		if len(f.OldNodes) > 0 {
			old = append(old, f.OldNodes...)
			levels = append(levels, fmt.Sprintf("%s=%d", f.Name, f.Newest))
		}
	}
	if len(old) == 0 {
		return nil
	}

	slices.Sort(old)
	old = slices.Compact(old)
	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf(humanize.Pick(len(old), "node %s is too old", "nodes %s are too old"), humanize.IDs(old)),
		Why:  "only the other nodes support " + strings.Join(levels, ", "),
		Try:  "install the same release on all nodes, and run klamm cluster upgrade again",
	}
}
