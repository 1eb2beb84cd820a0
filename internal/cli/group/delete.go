package group

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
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
		var doomed []Doomed
		for _, p := range pages {
			if len(p.Members) > 0 {
				fails = append(fails, p.Busy("deleted"))
				continue
			}
			doomed = append(doomed, Doomed{
				Summary:  groups.Summary{Group: p.Group, Type: p.Type},
				Contents: p.State + ", " + committedText(p),
				Undo:     func() []string { return restoring(p, a, c, nil) },
			})
		}
		return Delete(ctx, a, cl, harm, doomed, fails)
	})
	return c
}

// Doomed is a group of any type that a command is about to delete.
type Doomed struct {
	groups.Summary
	// Contents says what is lost with it.
	Contents string
	// Undo returns the commands that bring that back. It may be nil.
	Undo func() []string
}

// Delete lists the groups, asks for confirmation and deletes them. fails are about the groups that the command has left out.
func Delete(ctx context.Context, a *app.App, cl *client.Client, harm *app.Harm, doomed []Doomed, fails []*failure.Error) error {
	for _, g := range doomed {
		a.Say("%s delete %s %s: %s", harm.Will(), g.Noun(), g.Group, g.Contents)
	}
	if *harm.DryRun || len(doomed) == 0 {
		return app.Partly(a, len(doomed), fails)
	}
	if f := harm.AskAll(a, client.Map(doomed, func(g Doomed) string { return g.Group }), "delete it"); f != nil {
		return f
	}

	done := 0
	for i, f := range groups.Delete(ctx, cl, client.Map(doomed, func(g Doomed) groups.Summary { return g.Summary })) {
		if f != nil {
			fails = append(fails, f)
			continue
		}

		done++
		g := doomed[i]
		a.Say("deleted %s %s", g.Noun(), g.Group)
		if g.Undo != nil {
			for _, line := range g.Undo() {
				a.Say("to undo: %s", line)
			}
		}
	}
	return app.Partly(a, done, fails)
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
