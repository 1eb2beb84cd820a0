package share

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/shares"
)

// list returns klamm share list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List share groups", Args: app.Exactly(),
		Example: "  klamm share list\n  klamm share list --watch\n  klamm share list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, some, err := groups.List(ctx, cl)
		if err != nil {
			return failure.Wrap(err, "could not list the share groups")
		}
		if some != nil {
			a.Say("some groups may be missing: %v", some)
		}
		var names []string
		for _, r := range rows {
			if r.Type == shares.Type {
				names = append(names, r.Group)
			}
		}
		none := "no share groups yet; a consumer creates one when it joins"
		if some != nil {
			none = groups.NoneListed
		}

		pages, fails := shares.Describe(ctx, cl, names)
		return app.PrintFound(a, form, pageList(pages), fails, none)
	})
	a.Watchable(c)
	return c
}

func pageList(pages []shares.Description) app.List[shares.Description] {
	return app.List[shares.Description]{
		Items: pages,
		Columns: []app.Column[shares.Description]{
			{Name: "group"}, {Name: "state"}, {Name: "members", Text: func(p shares.Description) string { return fmt.Sprint(len(p.Members)) }},
			{Name: "lag", Text: func(p shares.Description) string { return countText(p.Lag) }}, {Name: "coordinator"},
		},
	}
}

// describe returns klamm share describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the members of share groups, and where they are", Args: app.AtLeast("NAME"),
		Example: "  klamm share describe resize\n  klamm share describe resize --watch\n  klamm share describe resize -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
		pages, fails := shares.Describe(ctx, cl, names)
		return cmp.Or(app.PrintPages(a, form, len(names), pageList(pages), func(w io.Writer, p shares.Description) { printPage(p, w, form.Wide()) }), app.Partly(a, len(pages), fails))
	})
	a.Watchable(c)
	return c
}

// printPage prints a page for people.
func printPage(p shares.Description, w io.Writer, wide bool) {
	fmt.Fprintf(w, "%s   %s, %s, lag %s, coordinator %d, assignor %s\n", p.Group, p.State, humanize.Count(len(p.Members), "member"), countText(p.Lag), p.Coordinator, p.Assignor)
	if len(p.Members) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, wide, p.Members, []app.Column[shares.Member]{
			{Name: "member", JSON: "member_id"}, {Name: "client", JSON: "client_id"}, {Name: "host"}, {Name: "partitions"},
		})
	}
	fmt.Fprintln(w)
	if len(p.Offsets) == 0 {
		fmt.Fprintln(w, "the group has not read any topic")
	} else {
		_ = app.PrintTable(w, wide, p.Offsets, []app.Column[shares.Offset]{
			{Name: "topic"}, {Name: "partition"}, {Name: "start", Text: func(o shares.Offset) string { return humanize.Offset(o.Start) }}, {Name: "lag", Text: func(o shares.Offset) string { return countText(o.Lag) }},
		})
	}
	if len(p.Members) == 0 {
		fmt.Fprintf(w, "\nMore: klamm share seek %s --to start   (shows the plan)\n", humanize.Quote(p.Group))
	}
}

// countText formats a number that may be unknown.
func countText(n *int64) string { return humanize.Or(n, "-", humanize.Number) }
