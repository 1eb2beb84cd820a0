package group

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// The values that --state and --type complete.
var (
	states = [...]string{"Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Dead"}
	types  = [...]string{"classic", "consumer", "share", "streams"}
)

// list returns klamm group list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List groups", Args: app.Exactly(),
		Example: "  klamm group list\n  klamm group list -o wide                     # with members and lag\n  klamm " +
			"group list --state Stable --type consumer\n  klamm group list --explain                   # whether " +
			"each moves, and why not\n  klamm group list -o json",
	}
	form := app.OutputFlag(c)
	wantStates := c.Flags().StringSlice("state", nil, "only groups in these states, such as Stable or Empty")
	wantTypes := c.Flags().StringSlice("type", nil, "only groups of these types: classic, consumer, share, streams")
	explains := c.Flags().Bool("explain", false, "say whether each group moves; takes seconds if a member seems to hang")
	_ = c.RegisterFlagCompletionFunc("state", app.CompleteValues(states[:]...))
	_ = c.RegisterFlagCompletionFunc("type", app.CompleteValues(types[:]...))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, some, err := groups.List(ctx, cl)
		if err != nil {
			return failure.Wrap(err, "could not list the groups")
		}
		if some != nil {
			a.Say("some groups may be missing: %v", some)
		}
		all := len(rows)
		rows = slices.DeleteFunc(rows, func(r groups.Summary) bool {
			return !groups.Matches(*wantStates, r.State) || !groups.Matches(*wantTypes, r.Type)
		})
		if f := form.String(); f != "table" && f != "name" && f != "schema" && len(rows) > 0 {
			groups.AddLags(ctx, cl, rows)
		}
		none := "no groups yet; create one with klamm consume TOPIC -g NAME"
		if all > 0 {
			none = fmt.Sprintf("none of %s matches", humanize.Count(all, "group"))
		} else if some != nil {
			none = groups.NoneListed
		}

		var verdicts map[string]explain.Cause
		if *explains && len(rows) > 0 {
			if verdicts, err = explain.Verdicts(ctx, cl, rows); err != nil {
				return err
			}
		}
		return app.PrintFound(a, form, listOf(rows, verdicts), nil, none)
	})
	a.Watchable(c)
	return c
}

// listRow is a group in the list. The last fields are set with --explain.
type listRow struct {
	groups.Summary
	Progress string `json:"progress,omitempty"` // ok, waiting or stuck
	Why      string `json:"why,omitempty"`
}

func listOf(rows []groups.Summary, verdicts map[string]explain.Cause) app.List[listRow] {
	columns := []app.Column[listRow]{
		{Name: "group"}, {Name: "state"}, {Name: "type"}, {Name: "protocol_type"}, {Name: "coordinator"},
		{Name: "members", Wide: true}, {Name: "lag", Wide: true}, {Name: "lag_seconds", Wide: true},
	}
	if slices.ContainsFunc(rows, func(g groups.Summary) bool { return len(g.Unknown) > 0 }) {
		columns = append(columns, app.Column[listRow]{
			Name: "unknown_partitions", Wide: true, Text: func(r listRow) string {
				return humanize.OrDash(humanize.List(r.Unknown))
			},
		})
	}
	if verdicts != nil {
		columns = append(columns, app.Column[listRow]{Name: "progress"}, app.Column[listRow]{Name: "why"})
	}

	items := make([]listRow, len(rows))
	for i, g := range rows {
		items[i] = listRow{g, verdicts[g.Group].State, verdicts[g.Group].Why}
	}
	return app.List[listRow]{Items: items, Columns: columns}
}
