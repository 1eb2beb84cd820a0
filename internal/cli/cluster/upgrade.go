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
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/points"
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
	conclude := func(all []features.Feature, changes []features.Change, dry bool) error {
		tooOld := checkReleases(all)
		if len(changes) > 0 {
			a.Say("%s %s", app.Verb(dry, "raised", "would raise"), humanize.Count(len(changes), "feature level"))
			sayConsequences(a, changes)
		} else if tooOld == nil {
			a.Say("nothing to raise: the feature levels are the highest that the nodes support")
		}
		return tooOld
	}
	return changingLevels(a, c, features.Upgrade, conclude)
}

// downgrade returns klamm cluster downgrade.
func downgrade(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "downgrade", Short: "Turn off Klamm's own feature levels, before a rollback to an earlier release",
		Args:    app.Exactly(),
		Example: "  klamm cluster downgrade --dry-run\n  klamm cluster downgrade\n  klamm cluster downgrade --to 0.5",
		Long: "Lower the feature levels that begin with klamm. to 0, so that nodes of release 0.4 can join the\n" +
			"cluster again. What depends on them stops, such as the balancer. Partitions stay where they are,\n" +
			"and running moves finish. klamm cluster upgrade raises the levels again.\n\n" +
			"--to 0.5 lowers only the levels of restore points, mirrors, teams and queues, which is enough for that release.\n" +
			"The points have to be deleted first. --to 0.6 keeps them, but no queue may have leases or be paused.\n\n" +
			"A cluster that has klamm.version=1 cannot go back, because it was created or upgraded with release 0.8.",
	}
	release := c.Flags().String("to", "0.4", "the `RELEASE` to roll back to: 0.4, 0.5, 0.6 or 0.7")
	_ = c.RegisterFlagCompletionFunc("to", app.CompleteValues("0.4", "0.5", "0.6", "0.7"))

	plans := map[string]func([]features.Feature) []features.Change{
		"0.4": features.Downgrade,
		"0.5": features.DowngradeTo05,
		"0.6": features.DowngradeTo06,
		"0.7": features.DowngradeTo07,
	}
	c.PreRunE = func(c *cobra.Command, _ []string) error {
		if plans[*release] == nil {
			return app.Usage(c, "--to %s: write 0.4, 0.5, 0.6 or 0.7", *release)
		}
		return nil
	}

	plan := func(all []features.Feature) []features.Change { return plans[*release](all) }
	conclude := func(_ []features.Feature, changes []features.Change, dry bool) error {
		levels := humanize.Count(len(changes), "feature level")
		switch {
		case len(changes) == 0 && *release != "0.4":
			a.Say("nothing to lower: release %s knows all features that are on", *release)
		case len(changes) == 0:
			a.Say("nothing to lower: none of Klamm's own features is on")
		case dry:
			a.Say("would lower %s", levels)
		default:
			a.Say("lowered %s; you can now install release %s, on one node at a time", levels, *release)
		}
		return nil
	}
	return changingLevels(a, c, plan, conclude)
}

// changingLevels lets c make the changes that plan returns, or only validate them in a dry run. It prints them, and
// then calls conclude.
func changingLevels(
	a *app.App, c *cobra.Command,
	plan func([]features.Feature) []features.Change,
	conclude func(all []features.Feature, changes []features.Change, dry bool) error,
) *cobra.Command {
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		all, err := features.Describe(ctx, cl)
		if err != nil {
			return err
		}

		changes := plan(all)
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

		return conclude(all, changes, *dry)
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

// sayConsequences says what raised levels start, and how to go back.
func sayConsequences(a *app.App, changes []features.Change) {
	if slices.ContainsFunc(changes, func(c features.Change) bool { return c.Feature == balancing.Feature }) {
		a.Say("this lets the balancer move partitions, unless it is paused; klamm cluster balancer shows what it does")
	}
	if slices.ContainsFunc(changes, func(c features.Change) bool { return c.Feature == points.Feature && c.From == 0 }) {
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
