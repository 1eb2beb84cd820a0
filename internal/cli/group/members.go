package group

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
)

// memberRow is a member with its group.
type memberRow struct {
	Group string `json:"group"`
	groups.Member
}

// members returns klamm group members.
func members(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "members NAME...", Short: "List the members of groups and their partitions", Args: app.AtLeastOne("NAME"),
		Example: "  klamm group members billing\n  klamm group members billing -o wide          # with partitions\n  klamm group members billing -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails := groups.Describe(ctx, cl, names, groups.WithMembers)
			var rows []memberRow
			for _, p := range pages {
				if len(p.Members) == 0 {
					a.Say("group %s has no members (state %s)", p.Group, p.State)
				}
				for _, m := range p.Members {
					rows = append(rows, memberRow{p.Group, m})
				}
			}
			if len(rows) > 0 || !form.Human() {
				if err := app.PrintList(a, form, app.List[memberRow]{
					Items: rows,
					ID:    func(r memberRow) string { return r.MemberID },
					Columns: []app.Column[memberRow]{
						{Name: "group"}, {Name: "member_id"}, {Name: "instance_id"}, {Name: "client_id"}, {Name: "host"}, {Name: "partitions"},
						{Name: "assigned", Wide: true, Text: func(r memberRow) string { return assignedText(r.Member) }},
					},
				}); err != nil {
					return err
				}
			}
			return app.Partly(a, len(pages), fails)
		})
	}
	a.Watchable(c)
	return c
}
