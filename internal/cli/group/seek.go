package group

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// seek returns klamm group seek.
func seek(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "seek NAME", Short: "Move a group to other offsets", Args: app.Exactly("NAME"),
		Long: "Move a group to other offsets. Without --apply, the command only shows the plan. With --apply, it\n" +
			"also prints the command that undoes the move. The group must have no members. Without --topic,\nit moves in all topics for which it has offsets.\n\n" +
			"--to takes start, end, an offset (1000), a time (@2026-01-31T15:04, @1767225600000), a duration\n" +
			"ago (-1h), or offsets by partition (orders:0=5,orders:1-3=9; none deletes an offset).",
		Example: "  klamm group seek billing --to start           # shows the plan\n  klamm group seek billing --to start --apply\n  klamm group seek billing --to -1h --topic orders\n" +
			"  klamm group seek billing --to 1000 --topic orders:0,3\n  klamm group seek billing --to @2026-01-31T15:04\n  klamm group seek billing --by -100            # back by 100 records in each partition\n" +
			"  klamm group seek billing --by +30m            # forward by half an hour\n  klamm group seek shadow --to-group billing --apply\n  klamm group seek billing --to 'orders:0=5,orders:1=9' --apply",
	}
	form := app.OutputFlag(c)
	f := c.Flags()
	to := f.String("to", "", "new position: start, end, an offset, a time, a duration ago, or offsets by partition")
	by := f.String("by", "", "shift by a number of records (-100, +5) or by time (-1h, +30m)")
	other := f.String("to-group", "", "move to the offsets of another group")
	topics := f.StringArray("topic", nil, "only this topic, or some of its partitions: orders, orders:0,3 (repeatable)")
	all := f.Bool("all-topics", false, "all topics for which the group has offsets (the default)")
	apply := f.Bool("apply", false, "carry out the plan")
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("to", app.CompleteValues("start", "end", "-1h", "-1d"))
	_ = c.RegisterFlagCompletionFunc("by", app.CompleteValues("-100", "+100", "-1h", "+1h"))
	_ = c.RegisterFlagCompletionFunc("to-group", a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("topic", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		g, err := groups.ParseTarget(*to, *by, *other, *topics, a.Time())
		if err != nil {
			return app.Misuse(c, err)
		}
		if *all && len(*topics) > 0 {
			return app.Usage(c, "--all-topics and --topic cannot be combined")
		}
		if g.Offsets != nil && len(*topics) > 0 {
			return app.Usage(c, "--topic cannot be combined with --to %s, which names partitions", *to)
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			p, err := groups.PlanSeek(ctx, cl, args[0], g)
			if err != nil {
				return err
			}
			if p.Missing != nil {
				if err := groups.CheckName(ctx, cl, p.Group); err != nil {
					return err
				}
			}

			return carryOut(ctx, a, cl, c, form, []groups.Plan{p}, *apply && !*dry)
		})
	}
	return c
}

// carryOut prints plans and, if apply is set, carries them out. A group with members is refused.
func carryOut(ctx context.Context, a *app.App, cl *client.Client, cmd *cobra.Command, form *app.Form, plans []groups.Plan, apply bool) error {
	var moves []groups.Move
	var fails []*failure.Error
	busy := map[string]*failure.Error{}
	for _, p := range plans {
		if p.Missing != nil {
			hint := ""
			if s, _, ok := strings.Cut(p.Missing.Try, "? "); ok {
				hint = " (" + s + "?)"
			}
			creation := "--apply creates it"
			if apply {
				creation = "it will be created"
			}
			a.Say("warning: group %s does not exist yet%s; %s", p.Group, hint, creation)
		}
		moves = append(moves, p.Moves...)
		if len(p.Members) > 0 {
			busy[p.Group] = p.Busy("moved")
		}
	}
	if err := planning.PrintSeek(a, form, moves); err != nil {
		return err
	}
	done := 0
	for _, p := range plans {
		changed := p.Changed()
		f := busy[p.Group]
		if !apply || f == nil {
			a.Say("%s", planning.SeekSummary(p, changed, apply))
		}
		switch {
		case len(changed) == 0:
			done++
		case !apply && f != nil:
			a.Say("group %s cannot be moved now, because %s", p.Group, f.Why)
		case !apply:
		default:
			undo, more := shares.ApplyAny(ctx, cl, p)
			fails = append(fails, more...)
			if len(undo.Moves) > 0 {
				done++
				a.Say("moved group %s: %s", p.Group, humanize.Count(len(undo.Moves), "partition"))
				for _, line := range reversing(a, cmd, undo) {
					a.Say("to undo: %s", line)
				}
			}
		}
	}
	if !apply {
		a.Say("nothing was changed; --apply carries out this plan")
		return nil
	}
	return app.Partly(a, done, fails)
}

// reversing returns the command that carries out the plan to undo moves, or several if there are very many.
func reversing(a *app.App, cmd *cobra.Command, p groups.Plan) []string {
	noun := "klamm group"
	if p.Type == shares.Type { // it cannot forget a single partition
		noun = "klamm share"
		p.Moves = slices.DeleteFunc(slices.Clone(p.Moves), func(m groups.Move) bool { return m.To == groups.NoOffset })
	}

	if p.Missing != nil {
		return []string{fmt.Sprintf("%s delete %s -y%s", noun, humanize.Quote(p.Group), planning.Connection(a, cmd))}
	}
	return planning.SeekCommands(a, cmd, noun+" seek", p.Group, p.Moves)
}
