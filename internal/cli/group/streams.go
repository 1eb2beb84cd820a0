package group

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
)

// printTopology prints a row for each subtopology.
func printTopology(p groups.Description, w io.Writer, wide bool) {
	if len(p.Topology) == 0 {
		return
	}
	list := func(names []string) string { return cmp.Or(strings.Join(names, " "), "-") }
	fmt.Fprintln(w)
	_ = app.PrintTable(w, wide, p.Topology, []app.Column[groups.Subtopology]{
		{Name: "subtopology"}, {Name: "tasks"}, {Name: "reads", Text: func(s groups.Subtopology) string { return list(s.Reads) }},
		{Name: "writes", Text: func(s groups.Subtopology) string { return list(s.Writes) }}, {Name: "stores", Text: func(s groups.Subtopology) string { return list(s.Stores) }},
	})
}

// activeTasks and copies list the tasks of a member.
func activeTasks(m groups.Member) string {
	if m.Tasks == nil {
		return "-"
	}
	return humanize.OrDash(strings.Join(m.Tasks.Active, " "))
}

func taskCopies(m groups.Member) string {
	if m.Tasks == nil {
		return "-"
	}
	return humanize.OrDash(strings.Join(append(slices.Clone(m.Tasks.Standby), m.Tasks.Warmup...), " "))
}
