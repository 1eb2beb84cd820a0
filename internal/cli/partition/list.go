package partition

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/topics"
)

// list returns klamm partition list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list [TOPIC[:PARTITIONS]...]", Short: "List partitions with their leaders and replicas",
		Example: "  klamm partition list\n  klamm partition list orders:0,3-5\n  klamm partition list --problems\n  klamm partition list --on 2   # with a replica on broker 2",
		Long:    "List partitions with their leaders and replicas. " + topics.SelectionHelp + "\n\nThe state is ok, offline (no leader), out_of_sync (some replicas lag behind), or led_by_another\n(the preferred leader, which is the first replica, could lead but does not).",
	}
	form := app.OutputFlag(c)
	problems := c.Flags().Bool("problems", false, "only partitions whose state is not ok")
	on := c.Flags().Int32("on", -1, "only partitions with a replica on this broker")
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("on", a.CompleteNodes())
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		return app.RunWithFound(a, c, topics.Partitions, want, func(ctx context.Context, cl *client.Client, found []kadm.PartitionDetail, fails []*failure.Error) error {
			var rows []reassign.Partition
			for _, p := range found {
				if r := reassign.NewPartition(p); (!*problems || r.State != reassign.StateOK) && (*on < 0 || slices.Contains(p.Replicas, *on)) {
					rows = append(rows, r)
				}
			}
			none := "no partitions yet"
			if len(found) > 0 {
				none = "no such partitions"
			}
			return app.PrintFound(a, form, app.List[reassign.Partition]{
				Items: rows, ID: func(r reassign.Partition) string { return name(r.Topic, r.Partition) },
				Columns: []app.Column[reassign.Partition]{{Name: "topic"}, {Name: "partition"}, {Name: "leader"}, {Name: "replicas"}, {Name: "isr"}, {Name: "state"}},
			}, fails, none)
		})
	})
	a.Watchable(c)
	return c
}

// elect returns klamm partition elect.
func elect(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "elect [TOPIC[:PARTITIONS]...]", Short: "Give partitions their preferred leaders, or force a leader where there is none",
		Example: "  klamm partition elect --dry-run\n  klamm partition elect orders\n  klamm partition elect orders:2 --unclean --confirm orders/2",
		Long: "Make the preferred leader, which is the first replica, lead again wherever it is in sync.\n\n" +
			"With --unclean, partitions without a leader get one that may lack acknowledged records. Those\nrecords are lost for good, so use it only if their other replicas never come back.\n" +
			"If you name partitions by number, it also elects a follower that has logged\nreplica_truncation_refused, and the present leader's newer records are lost.\n\n" + topics.SelectionHelp,
	}
	form := app.OutputFlag(c)
	unclean := c.Flags().Bool("unclean", false, "let a replica that is not in sync lead, which loses the records that it lacks")
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		if *unclean && len(want) == 0 {
			return app.Usage(c, "--unclean needs the names of the partitions")
		}
		return app.RunWithFound(a, c, topics.Partitions, want, func(ctx context.Context, cl *client.Client, found []kadm.PartitionDetail, fails []*failure.Error) error {
			state, how := reassign.StateElsewhere, kadm.ElectPreferredReplica
			if *unclean {
				state, how = reassign.StateOffline, kadm.ElectLiveReplica
			}
			byNumber := !slices.ContainsFunc(want, func(s topics.Selection) bool { return len(s.Ranges) == 0 })
			found = slices.DeleteFunc(found, func(p kadm.PartitionDetail) bool {
				if *unclean && byNumber && len(p.ISR) < len(p.Replicas) {
					return false // only the controller knows whether a follower refuses to truncate
				}
				r := reassign.NewPartition(p)
				// The preferred leader can be in sync although others are not.
				ready := p.Leader >= 0 && p.Leader != p.Replicas[0] && slices.Contains(p.ISR, p.Replicas[0])
				return r.State != state && (*unclean || !ready)
			})
			if len(found) == 0 {
				if len(fails) == 0 {
					a.Say("no leader to change")
				}
				return app.Partly(a, 0, fails)
			}
			if *unclean && !*harm.DryRun {
				for _, p := range found {
					if err := harm.Ask(a, name(p.Topic, p.Partition), "accept the loss of records"); err != nil {
						f := failure.From(err)
						f.What, f.Why = "no leader was elected", "an unclean election of "+name(p.Topic, p.Partition)+" can lose acknowledged records, so it needs confirmation"
						return f
					}
				}
			}
			rows, more, err := elected(ctx, cl, how, found, *harm.DryRun)
			if err != nil {
				return err
			}
			fails = append(fails, more...)
			return app.PrintFound(a, form, app.List[change]{
				Items: rows, ID: func(r change) string { return name(r.Topic, r.Partition) },
				Columns: []app.Column[change]{{Name: "topic"}, {Name: "partition"}, {Name: "old_leader"}, {Name: "new_leader"}},
			}, fails, "no leader to change")
		})
	})
	return c
}

// change is a change of a leader.
type change struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Old       int32  `json:"old_leader"` // -1 if there was none
	New       int32  `json:"new_leader"` // -1 if it is not known yet
}

// elected elects leaders, unless dry is set, and returns what has changed or would.
func elected(ctx context.Context, cl *client.Client, how kadm.ElectLeadersHow, parts []kadm.PartitionDetail, dry bool) (rows []change, fails []*failure.Error, err error) {
	for _, p := range parts {
		r := change{p.Topic, p.Partition, p.Leader, p.Replicas[0]}
		if how == kadm.ElectLiveReplica {
			r.New = -1
		}
		rows = append(rows, r)
	}
	if dry {
		return rows, nil, nil
	}
	res, err := reassign.ElectLeaders(ctx, cl, how, topics.SetOf(parts))
	if err != nil {
		return nil, nil, failure.Wrap(err, "could not change the leaders")
	}
	rows = slices.DeleteFunc(rows, func(r change) bool {
		p := res[r.Topic][r.Partition]
		if p.Err != nil && !errors.Is(p.Err, kerr.ElectionNotNeeded) {
			fails = append(fails, failure.Refusal(p.Err, p.ErrMessage, "could not elect a leader for %s", name(r.Topic, r.Partition)))
			return true
		}
		return p.Err != nil && how == kadm.ElectLiveReplica && r.Old >= 0
	})
	// The response does not name the leaders, and the brokers learn them a moment later.
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for slices.ContainsFunc(rows, func(r change) bool { return r.New < 0 }) && client.Sleep(ctx, 50*time.Millisecond) {
		now, _ := cl.Admin.ListTopicsWithInternal(ctx, topics.SetOf(parts).Topics()...) // without an answer, they stay unknown
		for i, r := range rows {
			if p, ok := now[r.Topic].Partitions[r.Partition]; ok && p.Leader != r.Old {
				rows[i].New = p.Leader
			}
		}
	}
	return rows, fails, nil
}
