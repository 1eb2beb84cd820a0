package group

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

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
			undo, more := groups.Apply(ctx, cl, p)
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
	if p.Missing != nil {
		return []string{fmt.Sprintf("klamm group delete %s -y%s", humanize.Quote(p.Group), planning.Connection(a, cmd))}
	}
	return planning.SeekCommands(a, cmd, "klamm group seek", p.Group, p.Moves)
}
