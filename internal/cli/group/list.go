package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// row is a group in a list.
type row struct {
	Group        string   `json:"group"`
	State        string   `json:"state"`
	Type         string   `json:"type"` // classic, consumer, share or streams; empty if unknown
	ProtocolType string   `json:"protocol_type"`
	Coordinator  int32    `json:"coordinator"`
	Members      *int     `json:"members"` // null unless the type is classic or consumer
	Lag          *int64   `json:"lag"`     // records; null like members
	LagSeconds   *float64 `json:"lag_seconds"`
}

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
	c.RunE = func(c *cobra.Command, _ []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			rows, some, err := List(ctx, cl)
			if err != nil {
				return failure.Wrap(err, "could not list the groups")
			}
			if some != nil {
				a.Say("some groups may be missing, because not all brokers answered: %v", some)
			}
			all := len(rows)
			rows = slices.DeleteFunc(rows, func(r row) bool { return !matches(*wantStates, r.State) || !matches(*wantTypes, r.Type) })
			if f := form.String(); f != "table" && f != "name" && f != "schema" && len(rows) > 0 {
				addLags(ctx, a, &cluster{cl: cl}, rows)
			}
			none := "no groups yet; create one with klamm consume TOPIC -g NAME"
			if all > 0 {
				none = fmt.Sprintf("none of %s matches", humanize.Count(all, "group"))
			}
			return app.PrintFound(a, form, app.List[row]{
				Items: rows,
				Columns: []app.Column[row]{
					{Name: "group"}, {Name: "state"}, {Name: "type"}, {Name: "protocol_type"}, {Name: "coordinator"},
					{Name: "members", Wide: true}, {Name: "lag", Wide: true}, {Name: "lag_seconds", Wide: true},
				},
			}, nil, none)
		})
	}
	a.Watchable(c)
	return c
}

// matches reports whether word is in want, ignoring case, or want is empty.
func matches(want []string, word string) bool {
	return len(want) == 0 || slices.ContainsFunc(want, func(w string) bool { return strings.EqualFold(w, word) })
}

// List asks every broker for its groups. some is the error of one broker if others answered.
func List(ctx context.Context, cl *client.Client) (rows []Row, some, err error) {
	answered := false
	for _, shard := range cl.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(shard.Resp.(*kmsg.ListGroupsResponse).ErrorCode)
		}
		if err != nil {
			some = cmp.Or(some, err)
			continue
		}
		answered = true
		for _, g := range shard.Resp.(*kmsg.ListGroupsResponse).Groups {
			rows = append(rows, row{Group: g.Group, State: g.GroupState, Type: strings.ToLower(g.GroupType), ProtocolType: g.ProtocolType, Coordinator: shard.Meta.NodeID})
		}
	}
	if !answered && some != nil {
		return nil, nil, some
	}
	client.Sort(rows, func(x, y row) int { return strings.Compare(x.Group, y.Group) })
	return slices.CompactFunc(rows, func(x, y row) bool { return x.Group == y.Group }), some, nil
}

// addLags adds members and lag, which only some formats show.
func addLags(ctx context.Context, a *app.App, c *cluster, rows []row) {
	var names []string
	for _, r := range rows {
		if describable(r.Type) {
			names = append(names, r.Group)
		}
	}
	pages, _ := c.survey(ctx, a, names, timeDepth) // a group that is gone by now has a dash
	by := map[string]page{}
	for _, p := range pages {
		by[p.Group] = p
	}
	for i := range rows {
		if p, ok := by[rows[i].Group]; ok {
			n := len(p.Members)
			rows[i].Members, rows[i].Lag, rows[i].LagSeconds = &n, &p.Lag, p.LagSeconds
		}
	}
}
