package share

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// seek returns klamm share seek.
func seek(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "seek NAME", Short: "Move a share group to other offsets", Args: app.Exactly("NAME"),
		Long: "Move a share group to other offsets. It gets all records from there on again, also those that it has\nfinished. Without --apply, the command only shows the plan. The group must have no members, and need\nnot exist yet. Without --topic, it moves in all topics that it reads.\n\n" +
			"--to takes start, end, an offset (1000), a time (@2026-01-31T15:04, @1767225600000), a duration\nago (-1h), or offsets by partition (orders:0=5,orders:1-3=9).",
		Example: "  klamm share seek resize --to start          # shows the plan\n  klamm share seek resize --to start --apply\n  klamm share seek resize --to -1h --topic images:0,3\n  klamm share seek resize --by -100           # back by 100 records in each partition",
	}
	form := app.OutputFlag(c)
	f := c.Flags()
	to := f.String("to", "", "new position: start, end, an offset, a time, a duration ago, or offsets by partition")
	by := f.String("by", "", "shift by a number of records (-100, +5) or by time (-1h, +30m)")
	topics := f.StringArray("topic", nil, "only this topic, or some of its partitions: images, images:0,3 (repeatable)")
	apply := f.Bool("apply", false, "carry out the plan")
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("to", app.CompleteValues("start", "end", "-1h", "-1d"))
	_ = c.RegisterFlagCompletionFunc("by", app.CompleteValues("-100", "+100", "-1h", "+1h"))
	_ = c.RegisterFlagCompletionFunc("topic", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		goal, err := groups.ParseTarget(*to, *by, "", *topics, a.Time())
		if err != nil {
			return app.Misuse(c, err)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			p, fresh, err := find(ctx, a, cl, args[0])
			if err != nil {
				return err
			}
			moves, err := shares.PlanSeek(ctx, cl, p, goal)
			if err != nil {
				return err
			}
			for _, m := range moves {
				if m.To < 0 && m.From >= 0 {
					return app.Usage(c, "--to %s: a share group forgets whole topics; use klamm share forget", *to)
				}
			}
			if err := planning.PrintSeek(a, form, moves); err != nil {
				return err
			}
			plan := groups.Plan{Description: groups.Description{Group: p.Group}, Moves: moves}
			changed := plan.Changed()
			a.Say("%s", planning.SeekSummary(plan, changed, *apply && !*dry))
			switch {
			case !*apply || *dry:
				if len(p.Members) > 0 {
					a.Say("share group %s cannot be moved now, because %s", p.Group, p.Busy("moved").Why)
				}
				a.Say("nothing was changed; --apply carries out this plan")
				return nil
			case len(changed) == 0:
				return nil
			case len(p.Members) > 0:
				return p.Busy("moved")
			}
			return move(ctx, a, c, cl, p.Group, changed, fresh)
		})
	}
	return c
}

// find returns a share group. One that does not exist is an empty page, and fresh.
func find(ctx context.Context, a *app.App, cl *client.Client, name string) (p shares.Description, fresh bool, err error) {
	pages, fails := shares.Describe(ctx, cl, []string{name})
	switch {
	case len(pages) > 0:
		return pages[0], false, nil
	case fails[0].Code != failure.CodeNotFound:
		return shares.Description{}, false, fails[0]
	}
	rows, _, _ := groups.List(ctx, cl)
	for _, r := range rows {
		if r.Group == name {
			return shares.Description{}, false, fails[0] // of another type
		}
	}
	if err := groups.CheckName(ctx, cl, name); err != nil {
		return shares.Description{}, false, err
	}

	a.Say("warning: share group %s does not exist yet; --apply creates it", name)
	return shares.Description{Group: name}, true, nil
}

// move moves a group without members.
func move(ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, name string, changed []groups.Move, fresh bool) error {
	moved, fails, err := shares.Move(ctx, cl, name, changed)
	if err != nil {
		return err
	}
	undo := shares.Undo(moved)
	if len(moved) > 0 {
		a.Say("moved share group %s: %s", name, humanize.Count(len(moved), "partition"))
	}
	if fresh {
		a.Say("to undo: klamm share delete %s -y", humanize.Quote(name))
	} else {
		for _, line := range planning.SeekCommands(a, c, "klamm share seek", name, undo) {
			a.Say("to undo: %s", line)
		}
	}
	return app.Partly(a, len(moved), fails)
}
