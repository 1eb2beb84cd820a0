package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/group"
	"github.com/klamm/klamm/internal/client/humanize"
)

// streamsCauses returns why a streams group does not run all tasks of its application. groupCauses knows the rest.
func streamsCauses(g group.Page, topics kadm.TopicDetails) (list []cause) {
	if len(g.Members) == 0 {
		return nil
	}
	describe := "klamm group describe " + humanize.Quote(g.Group)
	running := map[string]bool{}
	var idle []string
	for _, m := range g.Members {
		if m.Tasks == nil {
			continue
		}
		for _, t := range m.Tasks.Active {
			running[t] = true
		}
		if len(m.Tasks.Active)+len(m.Tasks.Standby)+len(m.Tasks.Warmup) == 0 {
			idle = append(idle, memberText(m.ClientID, m.Host))
		}
	}
	tasks, missing := 0, []string{}
	for _, s := range g.Topology {
		var counts []string
		most, differ := 0, false
		for _, name := range s.Reads {
			n := len(topics[name].Partitions)
			switch {
			case n > 0:
				counts = append(counts, fmt.Sprintf("%s has %d", name, n))
				differ = differ || most > 0 && n != most
				most = max(most, n)
			case slices.ContainsFunc(g.Topology, func(o group.Subtopology) bool { return slices.Contains(o.Writes, name) }):
				list = append(list, cause{State: stuck, Why: fmt.Sprintf("Its internal topic %s does not exist. The broker creates it at the next heartbeat, unless that is refused.", name), Try: "see the application's log for the reason"})
			default:
				list = append(list, cause{State: stuck, Why: fmt.Sprintf("It reads topic %s, which does not exist.", name), Try: "klamm topic create " + name})
			}
		}
		if g.State == "NotReady" && differ {
			list = append(list, cause{State: stuck, Why: fmt.Sprintf("Topics that are joined need equally many partitions, but %s.", strings.Join(counts, " and ")), Try: "klamm topic add-partitions NAME N"})
		}
		tasks += most
		for i := range most {
			if t := fmt.Sprintf("%s_%d", s.ID, i); !running[t] {
				missing = append(missing, t)
			}
		}
	}
	switch {
	case len(list) > 0:
	case g.State == "NotReady":
		list = append(list, cause{State: stuck, Why: "It has not begun: some of its internal topics are missing, or do not fit its source topics.", Try: "see the application's log for the topics"})
	case len(missing) > 0:
		list = append(list, cause{State: waiting, Why: fmt.Sprintf("No member runs %s of its %s, such as %s.", fmt.Sprint(len(missing)), humanize.Count(tasks, "task"), missing[0]),
			Try: "wait until the rebalance is over: " + describe + " --watch"})
	case len(idle) > 0 && g.State == "Stable":
		list = append(list, cause{State: waiting, Why: fmt.Sprintf("%d of %s have no task, because the application has only %d: %s.", len(idle), humanize.Count(len(g.Members), "member"), tasks, strings.Join(idle[:min(len(idle), 3)], ", ")),
			Try: "add partitions, or run fewer threads"})
	}
	return list
}
