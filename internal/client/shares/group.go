package shares

import (
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/groups"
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
