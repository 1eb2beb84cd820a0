package group

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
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
		Example: "  klamm group list\n  klamm group list -o wide                     # with members and lag\n  klamm group list --state Stable --type consumer\n  klamm group list -o json",
	}
	form := app.OutputFlag(c)
	wantStates := c.Flags().StringSlice("state", nil, "only groups in these states, such as Stable or Empty")
	wantTypes := c.Flags().StringSlice("type", nil, "only groups of these types: classic, consumer, share, streams")
	_ = c.RegisterFlagCompletionFunc("state", app.CompleteValues(states[:]...))
	_ = c.RegisterFlagCompletionFunc("type", app.CompleteValues(types[:]...))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, some, err := groups.List(ctx, cl)
		if err != nil {
			return failure.Wrap(err, "could not list the groups")
		}
		if some != nil {
			a.Say("some groups may be missing, because not all brokers answered: %v", some)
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
		}
		return app.PrintFound(a, form, app.List[groups.Summary]{
			Items: rows,
			Columns: []app.Column[groups.Summary]{
				{Name: "group"}, {Name: "state"}, {Name: "type"}, {Name: "protocol_type"}, {Name: "coordinator"},
				{Name: "members", Wide: true}, {Name: "lag", Wide: true}, {Name: "lag_seconds", Wide: true},
			},
		}, nil, none)
	})
	a.Watchable(c)
	return c
}
