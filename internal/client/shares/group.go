package shares

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// AsGroups describes share groups like other groups, so that one list can hold both. It reports the first unfinished record's offset
// as the committed offset, and that record's age as the lag in time.
func AsGroups(ctx context.Context, cl *client.Client, described []Description, depth groups.Depth) []groups.Description {
	all := client.Map(described, func(d Description) groups.Description {
		g := groups.Description{
			Group: d.Group, State: d.State, Type: Type, Protocol: d.Assignor, Coordinator: d.Coordinator,
			Members: []groups.Member{}, Offsets: []groups.Offset{},
		}
		for _, m := range d.Members {
			g.Members = append(g.Members, groups.Member{
				MemberID: m.MemberID, ClientID: m.ClientID, Host: m.Host, Partitions: m.Partitions, Assigned: m.Assigned,
			})
		}
		for _, o := range d.Offsets {
			g.Offsets = append(g.Offsets, groups.Offset{Topic: o.Topic, Partition: o.Partition, Committed: o.Start, Start: -1, End: -1, Lag: -1})
		}
		return g
	})
	_ = groups.Measure(ctx, cl, all, depth) // what it cannot find out stays unknown
	for i, d := range described {
		// The brokers know which of the records after the start offset are finished.
		all[i].Lag = 0
		for j, o := range d.Offsets {
			if o.Lag != nil {
				all[i].Offsets[j].Lag = *o.Lag
			}
			all[i].Lag += max(all[i].Offsets[j].Lag, 0)
		}
	}
	return all
}

// DescribeAny describes groups of all types, in the order of their names. It leaves out those that are gone or forbidden.
func DescribeAny(ctx context.Context, cl *client.Client, rows []groups.Summary, depth groups.Depth) (described []groups.Description) {
	var shared, others []string
	for _, row := range rows {
		if row.Type == Type {
			shared = append(shared, row.Group)
		} else {
			others = append(others, row.Group)
		}
	}

	if len(others) > 0 {
		described, _ = groups.Describe(ctx, cl, others, depth)
	}
	if len(shared) > 0 {
		found, _ := Describe(ctx, cl, shared)
		described = append(described, AsGroups(ctx, cl, found, depth)...)
	}
	slices.SortStableFunc(described, func(x, y groups.Description) int { return strings.Compare(x.Group, y.Group) })
	return described
}

// AddLags adds members and lag to the rows of a list with groups of all types.
func AddLags(ctx context.Context, cl *client.Client, rows []groups.Summary, depth groups.Depth) {
	groups.SetLags(rows, DescribeAny(ctx, cl, rows, depth))
}

// IsPaused reports whether the configs of a group pause its queue.
func IsPaused(group *settings.Resource) bool {
	return group != nil && queue.IsPaused(map[string]string{queue.KeyPaused: group.Value(queue.KeyPaused)})
}

// WithLetterTopic returns the share groups that write their dead letters to a topic, as far as the user may see that.
func WithLetterTopic(ctx context.Context, cl *client.Client, topic string) ([]string, error) {
	rows, _, err := groups.List(ctx, cl)
	names := []string{}
	for _, row := range rows {
		if row.Type == Type {
			names = append(names, row.Group)
		}
	}
	if len(names) == 0 {
		return names, err
	}

	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: names})
	return slices.DeleteFunc(names, func(name string) bool { return configs[name].Value(LetterTopicKey) != topic }), nil
}
