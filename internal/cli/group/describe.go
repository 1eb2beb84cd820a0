package group

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// describe returns klamm group describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the members, offsets and lag of groups", Args: app.AtLeastOne("NAME"),
		Example: "  klamm group describe billing\n  klamm group describe billing --offsets\n  klamm group describe billing --watch\n  klamm group describe billing -o json",
	}
	form := app.OutputFlag(c)
	onlyOffsets := c.Flags().Bool("offsets", false, "show only the offsets")
	onlyMembers := c.Flags().Bool("members", false, "show only the members")
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = func(c *cobra.Command, names []string) error {
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			pages, fails := groups.Describe(ctx, cl, names, groups.WithTimes)
			both := *onlyOffsets == *onlyMembers
			return cmp.Or(app.PrintPages(a, form, len(names), pageList(pages), func(w io.Writer, p groups.Description) {
				printHeadline(p, w)
				if both {
					printTopology(p, w, form.Wide())
				}
				if both || *onlyMembers {
					printMembers(p, w, form.Wide())
				}
				if both || *onlyOffsets {
					printOffsets(p, w, form.Wide())
				}
				printMore(p, w)
			}), app.Partly(a, len(pages), fails))
		})
	}
	a.Watchable(c)
	return c
}

// pageList returns the list of groups to print.
func pageList(pages []groups.Description) app.List[groups.Description] {
	return app.List[groups.Description]{
		Items: pages,
		Columns: []app.Column[groups.Description]{
			{Name: "group"}, {Name: "state"}, {Name: "members", Text: func(p groups.Description) string { return fmt.Sprint(len(p.Members)) }}, {Name: "lag"}, {Name: "lag_seconds"},
		},
	}
}

// printHeadline prints the first line of a page.
func printHeadline(p groups.Description, w io.Writer) {
	fmt.Fprintf(w, "%s   %s, %s, lag %s", p.Group, p.State, humanize.Count(len(p.Members), "member"), humanize.Count(p.Lag, "record"))
	if p.Lag > 0 && p.LagSeconds != nil {
		fmt.Fprintf(w, ", %s behind", secondsText(p.LagSeconds))
	}
	fmt.Fprintf(w, ", coordinator %d", p.Coordinator)
	if p.Type != "classic" {
		fmt.Fprintf(w, ", type %s", p.Type)
	}
	if p.Protocol != "" {
		fmt.Fprintf(w, ", assignor %s", p.Protocol)
	}
	fmt.Fprintln(w)
}

// printMembers prints a row for each member.
func printMembers(p groups.Description, w io.Writer, wide bool) {
	if len(p.Members) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, wide, p.Members, []app.Column[groups.Member]{
		{Name: "member", JSON: "member_id"}, {Name: "instance", JSON: "instance_id"}, {Name: "client", JSON: "client_id"}, {Name: "host"}, {Name: "partitions"},
		{Name: "active_tasks", Sparse: true, Text: activeTasks}, {Name: "copies", Sparse: true, Text: taskCopies},
		{Name: "assigned", Wide: true, Text: assignedText},
	})
}

// assignedText returns the partitions of a member, such as orders:0,1 payments:2.
func assignedText(m groups.Member) string {
	var parts []string
	for _, a := range m.Assigned {
		if len(a.Partitions) > 0 {
			parts = append(parts, a.Topic+":"+humanize.IDs(a.Partitions))
		}
	}
	return humanize.OrDash(strings.Join(parts, " "))
}

// printOffsets prints a row for each partition.
func printOffsets(p groups.Description, w io.Writer, wide bool) {
	fmt.Fprintln(w)
	if len(p.Offsets) == 0 {
		fmt.Fprintln(w, "no committed offsets")
		return
	}
	_ = app.PrintTable(w, wide, p.Offsets, []app.Column[groups.Offset]{
		{Name: "topic"}, {Name: "partition"}, {Name: "committed", JSON: "committed_offset"}, {Name: "end", JSON: "end_offset"}, {Name: "lag"},
		{Name: "behind", Text: func(o groups.Offset) string { return secondsText(o.LagSeconds) }}, {Name: "client", JSON: "client_id"},
		{Name: "start", JSON: "start_offset", Wide: true}, {Name: "host", Wide: true}, {Name: "member", JSON: "member_id", Wide: true},
		{Name: "oldest_unread", JSON: "oldest_unread_time", Wide: true}, {Name: "note", Sparse: true},
	})
}

// printMore prints commands to try next.
func printMore(p groups.Description, w io.Writer) {
	next := "klamm group watch " + p.Group
	if len(p.Members) == 0 {
		next = "klamm group seek " + p.Group + " --to start   (shows the plan)"
	}
	fmt.Fprintf(w, "\nMore: %s", next)
	if len(p.Offsets) > 0 {
		fmt.Fprintf(w, "   klamm topic describe %s", p.Offsets[0].Topic)
	}
	fmt.Fprintln(w)
}
