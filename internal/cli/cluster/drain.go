package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/placement"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/settings"
)

// drain returns klamm node drain.
func drain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "drain ID", Short: "Move all partitions away from a node, so that it can be removed", Args: app.Exactly("ID"),
		Example: "  klamm node drain 3 --dry-run\n  klamm node drain 3 --wait --throttle 50MB\n  klamm node drain 3 --fewer-replicas   # where no other node is left for a replica",
		Long: "Move all partitions away from a node. It takes no new ones from then on, its leaderships move at\nonce, and its replicas are copied to other nodes. " +
			"A node that has failed for good can be drained too.\nRun the command again to continue or to see the progress.",
	}
	flags := planning.AddFlags(c)
	fewer := c.Flags().Bool("fewer-replicas", false, "where no other node is left for a replica, do without it")
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteNodes())
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		return flags.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			if _, ok := s.Broker(id); !ok {
				return missingNode(id)
			}
			for i := range s.Brokers {
				s.Brokers[i].Closed = s.Brokers[i].Closed || s.Brokers[i].ID == id
			}
			first := s.Plan()
			first.Demote(id)
			second := first
			if !*flags.Dry {
				second = first.Step() // the leaders move first
			}
			leaders := first.Moves()
			stuck := second.Empty(id)
			if err := relieve(second, stuck, id, *fewer); err != nil {
				return err
			}
			second.LeadMoved()
			if !*flags.Dry {
				if err := cordon(ctx, a, cl, s, id, true); err != nil {
					return err
				}
				if err := handOver(ctx, a, cl, leaders, id); err != nil {
					return err
				}
			}
			ongoing := slices.DeleteFunc(s.Moving, func(mv placement.Move) bool { return !slices.Contains(mv.Removing(), id) })
			if err := flags.CarryOut(ctx, a, c, cl, second.Moves(), nil, ongoing...); err != nil || *flags.Dry {
				return err
			}
			holds := true
			for pause := 0; holds && (pause == 0 || flags.Waits() && pause < 50 && client.Sleep(ctx, 100*time.Millisecond)); pause++ {
				// Even if all moves have ended, the broker that is asked may need a moment to notice.
				s, err := reassign.Look(ctx, cl)
				if err != nil {
					return err
				}
				holds = held(s, id) > 0
			}
			if holds {
				a.Say("run klamm node drain %d --wait to wait for the end", id)
				return nil
			}
			a.Say("node %d holds no partitions; stop it, and run klamm node remove %d", id, id)
			return nil
		})
	})
	return c
}

// relieve deals with partitions for which no other node is left: with fewer, they do without the replica.
func relieve(plan *placement.Plan, stuck []placement.Partition, id int32, fewer bool) error {
	var only []string
	for _, p := range stuck {
		rest := slices.DeleteFunc(slices.Clone(p.Replicas), func(r int32) bool { return r == id })
		if !fewer || len(rest) == 0 {
			only = append(only, p.String())
			continue
		}
		plan.Set(p.Topic, p.ID, rest)
	}
	if len(only) == 0 {
		return nil
	}
	f := &failure.Error{
		Code: failure.CodeRefused, Class: failure.CodeInput, What: fmt.Sprintf("node %d cannot be drained", id),
		Why: fmt.Sprintf("no other node is left for %s: %s", humanize.Count(len(only), "partition"), strings.Join(only[:min(3, len(only))], ", ")),
		Try: "another node first (klamm node add), or --fewer-replicas",
	}
	if fewer {
		f.Try = "another node first (klamm node add)"
	}
	return f
}

// handOver makes other nodes the leaders of partitions, which copies nothing.
func handOver(ctx context.Context, a *app.App, cl *client.Client, moves []placement.Move, id int32) error {
	if len(moves) == 0 {
		return nil
	}
	started, fails := reassign.Start(ctx, cl, moves)
	if len(fails) > 0 {
		return fails[0]
	}
	n, err := reassign.Elect(ctx, cl, started)
	if n > 0 {
		a.Say("%s led by node %d got other leaders", humanize.Count(n, "partition"), id)
	}
	return err
}

// cordon closes or opens a node for new replicas. Kafka can do so since version 4.3; with an older one, it says so.
func cordon(ctx context.Context, a *app.App, cl *client.Client, s *reassign.State, id int32, closed bool) error {
	if slices.Contains(s.Fenced, id) {
		return nil // it cannot be asked, and gets no replicas anyway
	}
	all := "*"
	change := settings.Change{Key: reassign.CordonKey, Value: &all}
	if !closed {
		change = settings.Change{Key: reassign.CordonKey, Op: kmsg.IncrementalAlterConfigOpDelete}
	}
	for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, []string{fmt.Sprint(id)}, []settings.Change{change}, false) {
		if errors.Is(o.Err, kerr.InvalidConfig) || errors.Is(o.Err, kerr.InvalidRequest) {
			a.Say("note: this cluster cannot close a node for new partitions, so new topics may still use node %d", id)
			return nil
		}
		if o.Err != nil {
			return o.Failure("could not change whether node %d takes new partitions", id)
		}
	}
	return nil
}

// undrain returns klamm node undrain.
func undrain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "undrain ID", Short: "Let a drained node take partitions again", Args: app.Exactly("ID"),
		Example: "  klamm node undrain 3 && klamm cluster rebalance --apply --wait",
	}
	dry := app.DryRunFlag(c)
	form := app.OutputFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteNodes())
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		return planning.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			if _, ok := s.Broker(id); !ok {
				return missingNode(id)
			}
			if !*dry {
				if err := cordon(ctx, a, cl, s, id, false); err != nil {
					return err
				}
			}
			if form.Human() {
				a.Say("node %d %s new partitions again; klamm cluster rebalance gives it its share of the others", id, app.Verb(*dry, "takes", "would take"))
				return nil
			}
			return app.PrintList(a, form, app.List[nodeID]{Items: []nodeID{{id}}, Columns: []app.Column[nodeID]{{Name: "node_id"}}})
		})
	})
	return c
}

// nodeID is the output of commands that change a node.
type nodeID struct {
	ID int32 `json:"node_id"`
}

// remove returns klamm node remove.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "remove ID", Short: "Remove a stopped node from the cluster", Args: app.Exactly("ID"),
		Example: "  klamm node drain 3 --wait\n  klamm node remove 3            # after you have stopped it",
		Long:    "Remove a stopped node from the cluster: it votes no longer, and its registration is deleted. It\nmust hold no partitions. Its own files stay where they are.",
	}
	dry := app.DryRunFlag(c)
	form := app.OutputFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteNodes())
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		return planning.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			q, err := health.AskQuorum(ctx, cl)
			if err != nil {
				return failure.Wrap(err, "could not describe the quorum")
			}
			v, votes := q.Voter(id)
			_, known := s.Broker(id)
			if !known && !votes {
				return missingNode(id)
			}
			if !*dry && known && !client.Listens(s.Addrs[id], time.Second) {
				// It has just stopped, and the controller needs a moment to notice.
				for pause := 0; pause < 50 && !slices.Contains(s.Fenced, id) && client.Sleep(ctx, 100*time.Millisecond); pause++ {
					if s, err = reassign.Look(ctx, cl); err != nil {
						return err
					}
				}
			}
			if err := removable(s, id); err != nil {
				return err
			}
			if !*dry {
				if err := unregister(ctx, cl, v, votes, known, id); err != nil {
					return err
				}
			}
			if form.Human() {
				a.Say("%s node %d", app.Verb(*dry, "removed", "would remove"), id)
				return nil
			}
			return app.PrintList(a, form, app.List[nodeID]{Items: []nodeID{{id}}, Columns: []app.Column[nodeID]{{Name: "node_id"}}})
		})
	})
	return c
}

// held returns how many partitions a node holds.
func held(s *reassign.State, id int32) (n int) {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if slices.Contains(p.Replicas, id) {
				n++
			}
		}
	}
	return n
}

// removable refuses a node that holds partitions or still runs.
func removable(s *reassign.State, id int32) error {
	n := held(s, id)
	refused := &failure.Error{Code: failure.CodeRefused, What: fmt.Sprintf("node %d was not removed", id)}
	if n > 0 {
		refused.Why, refused.Try = "it holds "+humanize.Count(n, "partition"), fmt.Sprintf("klamm node drain %d --wait", id)
		return refused
	}
	if _, known := s.Broker(id); known && !slices.Contains(s.Fenced, id) {
		refused.Why, refused.Try = "it still runs, and would register again", "stop it first"
		return refused
	}
	return nil
}

// unregister takes a node out of the quorum and deletes its registration.
func unregister(ctx context.Context, cl *client.Client, v health.Voter, votes, known bool, id int32) error {
	if votes {
		req := kmsg.NewPtrRemoveRaftVoterRequest()
		req.VoterID, req.VoterDirectoryID = id, v.Dir
		if _, err := client.Checked(req.RequestWith(ctx, cl)); err != nil {
			return failure.Refusal(err, failure.Message(err), "could not take node %d out of the quorum", id)
		}
	}
	if !known {
		return nil
	}
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = id
	if _, err := client.Checked(req.RequestWith(ctx, cl)); err != nil {
		return failure.Refusal(err, failure.Message(err), "could not remove node %d", id)
	}
	return nil
}
