package group

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// remove returns klamm group delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME...", Short: "Delete groups and their committed offsets", Args: app.AtLeast("NAME"),
		Example: "  klamm group delete billing                   # asks for confirmation\n  klamm group delete billing --confirm billing\n  klamm group delete billing shadow -y\n  klamm group delete billing --dry-run",
	}
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteGroups()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteGroups())
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		pages, fails := groups.Describe(ctx, cl, names, groups.WithOffsets)
		var able []groups.Description
		for _, p := range pages {
			if len(p.Members) > 0 {
				fails = append(fails, p.Busy("deleted"))
				continue
			}
			able = append(able, p)
			a.Say("%s delete group %s: %s, %s", harm.Will(), p.Group, p.State, committedText(p))
		}
		if *harm.DryRun || len(able) == 0 {
			return app.Partly(a, len(able), fails)
		}
		doomed := client.Map(able, func(p groups.Description) string { return p.Group })
		if f := harm.AskAll(a, doomed, "delete it"); f != nil {
			return f
		}
		done := 0
		for i, f := range groups.Delete(ctx, cl, "group", doomed) {
			if f != nil {
				fails = append(fails, f)
				continue
			}
			done++
			a.Say("deleted group %s", doomed[i])
			for _, line := range restoring(able[i], a, c, nil) {
				a.Say("to undo: %s", line)
			}
		}
		return app.Partly(a, done, fails)
	})
	return c
}

// committedText describes where a group has committed offsets.
func committedText(p groups.Description) string {
	count := map[string]int{}
	var topics []string
	n := 0
	for _, o := range p.Offsets {
		if o.Committed < 0 {
			continue
		}
		n++
		if count[o.Topic]++; count[o.Topic] == 1 {
			topics = append(topics, o.Topic)
		}
	}
	if n == 0 {
		return "no committed offsets"
	}
	return fmt.Sprintf("committed offsets in %s of %s", humanize.Count(n, "partition"), humanize.Some(topics, 5, "and more"))
}

// restoring returns the command that commits the offsets of a group again: all, or only some.
func restoring(p groups.Description, a *app.App, cmd *cobra.Command, some func(groups.Partition) bool) []string {
	var moves []groups.Move
	for _, o := range p.Offsets {
		if o.Committed >= 0 && (some == nil || some(o.Key())) {
			moves = append(moves, groups.Move{Group: p.Group, Topic: o.Topic, Partition: o.Partition, From: groups.NoOffset, To: o.Committed})
		}
	}
	return reversing(a, cmd, groups.Plan{Description: p, Moves: moves})
}
