package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/points"
)

// reader is a group with a position in some topics.
type reader struct {
	kind, name string
	// active says that it has members.
	active bool
}

// readersOf returns the groups with positions in some topics, sorted and without the scheduler's. If some may be missing,
// note says why.
func (r *restoration) readersOf(ctx context.Context, names []string) (all []reader, note string) {
	isActive := func(state string) bool { return state != "" && state != "Empty" && state != "Dead" }

	asked := client.Map(names, func(name string) kadm.TopicDetail { return kadm.TopicDetail{Topic: name} })
	lags, note := topics.Readers(ctx, r.cl, asked, nil)
	for _, groups := range lags {
		for _, g := range groups {
			if !delay.IsGroup(g.Group) {
				all = append(all, reader{kind: "group", name: g.Group, active: isActive(g.State)})
			}
		}
	}

	listed, err := r.cl.Admin.ListGroupsByType(ctx, []string{"share"})
	var described kadm.DescribedShareGroupsOffsets
	if err == nil && len(listed) > 0 {
		described, err = r.cl.Admin.DescribeShareGroupOffsets(ctx, listed.Groups()...)
	}
	if err != nil {
		note = "some share groups may be missing: " + err.Error()
	}
	for name, g := range described {
		if slices.ContainsFunc(names, func(topic string) bool { return len(g.Offsets[topic]) > 0 }) {
			all = append(all, reader{kind: "share group", name: name, active: isActive(listed[name].State)})
		}
	}

	slices.SortFunc(all, func(a, b reader) int { return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name)) })
	return slices.Compact(all), note
}

// plannedNames returns the names of the plan's topics that wanted accepts.
func (p *pointRestore) plannedNames(wanted func(*points.PlannedTopic) bool) (names []string) {
	for i := range p.plan.Topics {
		if wanted(&p.plan.Topics[i]) {
			names = append(names, p.plan.Topics[i].Name)
		}
	}
	return names
}

func isReplaced(t *points.PlannedTopic) bool { return t.Action == points.ActionReplace }

// checkNoMembers fails while a group reads a topic that is to be replaced. Its members know their positions in the present
// topic, and would commit those over the restored ones.
func (p *pointRestore) checkNoMembers(ctx context.Context) error {
	replaced := p.plannedNames(isReplaced)
	if replaced == nil {
		return nil
	}

	all, note := p.readersOf(ctx, replaced)
	if note != "" {
		p.note("make sure that no consumer reads topic %s; %s", p.topic, note)
	}

	var active []string
	for _, g := range all {
		if g.active {
			active = append(active, g.name)
		}
	}
	if active == nil {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeRefused,
		What: fmt.Sprintf("topic %s is not replaced, because %s with offsets in it %s members", p.topic,
			humanize.Count(len(active), "group"), humanize.Pick(len(active), "has", "have")),
		Why: "they would not go back to their restored positions: " + strings.Join(active, ", "),
		Try: "stop those consumers and workers, pause those queries, and run this again",
	}
}

// describeGroups adds the groups that have come back with the topics. Only the brokers read them from the point, so a dry
// run cannot name them.
func (p *pointRestore) describeGroups(ctx context.Context) {
	const mostTopics = 1000 // each group's offsets are compared with each topic
	if !p.plan.Groups || p.DryRun || p.ended || len(p.plan.Topics) > mostTopics {
		return
	}

	all, note := p.readersOf(ctx, p.plannedNames((*points.PlannedTopic).ComesBack))
	for _, g := range all {
		p.add(g.kind, g.name, Restored, "its positions as of the point")
	}
	if note != "" {
		p.note("%s", note)
	}
}
