package group

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// describe returns klamm group describe.
func describe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "describe NAME...", Short: "Show the members, offsets and lag of groups", Args: app.AtLeast("NAME"),
		Example: "  klamm group describe billing\n  klamm group describe billing --offsets\n  klamm group describe billing --watch\n  klamm group describe billing -o json",
	}
	form := app.OutputFlag(c)
	onlyOffsets := c.Flags().Bool("offsets", false, "show only the offsets")
	onlyMembers := c.Flags().Bool("members", false, "show only the members")
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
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
	if len(p.Unknown) > 0 {
		fmt.Fprintf(w, " outside %s", humanize.List(p.Unknown))
	}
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
	return words(parts)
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

// printTopology prints a row for each subtopology.
func printTopology(p groups.Description, w io.Writer, wide bool) {
	if len(p.Topology) == 0 {
		return
	}
	fmt.Fprintln(w)
	_ = app.PrintTable(w, wide, p.Topology, []app.Column[groups.Subtopology]{
		{Name: "subtopology"}, {Name: "tasks"}, {Name: "reads", Text: func(s groups.Subtopology) string { return words(s.Reads) }},
		{Name: "writes", Text: func(s groups.Subtopology) string { return words(s.Writes) }}, {Name: "stores", Text: func(s groups.Subtopology) string { return words(s.Stores) }},
	})
}

// activeTasks and taskCopies list the tasks of a member.
func activeTasks(m groups.Member) string { return words(client.Deref(m.Tasks).Active) }

func taskCopies(m groups.Member) string {
	t := client.Deref(m.Tasks)
	return words(slices.Concat(t.Standby, t.Warmup))
}

// words joins names with spaces, or returns a dash if there are none.
func words(names []string) string { return humanize.OrDash(strings.Join(names, " ")) }

// secondsText returns a lag in time for people, or a dash if it is unknown.
func secondsText(s *float64) string {
	if s == nil {
		return "-"
	}
	if *s == 0 {
		return "0 s"
	}
	return humanize.Duration(time.Duration(*s*1000) * time.Millisecond)
}

// memberRow is a member with its group.
type memberRow struct {
	Group string `json:"group"`
	groups.Member
}

// members returns klamm group members.
func members(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "members NAME...", Short: "List the members of groups and their partitions", Args: app.AtLeast("NAME"),
		Example: "  klamm group members billing\n  klamm group members billing -o wide          # with partitions\n  klamm group members billing -o json",
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteGroups()
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, names []string) error {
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
	a.Watchable(c)
	return c
}
