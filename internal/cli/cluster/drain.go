package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
)

// drain returns klamm node drain.
func drain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "drain ID", Short: "Move all partitions away from a node, so that it can be removed", Args: app.Exactly("ID"),
		Example: "  klamm node drain 3 --dry-run\n  klamm node drain 3 --wait --throttle 50MB\n  klamm node drain 3 --fewer-replicas   # where no other node is left for a replica",
		Long: "Move all partitions away from a node. It takes no new ones from then on, its leaderships move at\nonce, and its replicas are copied to other nodes. " +
			"A node that has failed for good can be drained too.\nRun the command again to continue or to see the progress.\n\n" +
			"If the balancer is on, it makes the moves, and continues without this command. With --throttle or\n" +
			"--fewer-replicas, the command makes them itself. klamm node undrain ends a drain.",
	}
	flags := planning.AddFlags(c)
	fewer := c.Flags().Bool("fewer-replicas", false,
		"where no other node is left for a replica, do without it until there is one")
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteNodes())
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		return flags.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			d, err := nodes.PlanDrain(s, id, nodes.DrainOptions{FewerReplicas: *fewer, Throttled: flags.Throttled()})
			if err != nil {
				return err
			}
			for _, warning := range d.Warnings(ctx, cl) {
				a.Say("warning: %s", warning)
			}

			if d.Delegable {
				return drainByBalancer(ctx, a, cl, flags, s, d, id)
			}
			return drainByMoves(ctx, a, c, cl, flags, d, id)
		})
	})
	return c
}

// drainByMoves starts the moves of a drain itself.
func drainByMoves(
	ctx context.Context, a *app.App, c *cobra.Command, cl *client.Client, flags *planning.Flags, d *nodes.Drain, id int32,
) error {
	if !*flags.Dry {
		if err := d.Prepare(ctx, cl, func(note string) { a.Say("%s", note) }); err != nil {
			return err
		}
	}
	if err := flags.CarryOut(ctx, a, c, cl, d.Moves, nil, d.Ongoing...); err != nil || *flags.Dry {
		return err
	}
	if err := d.KeepEmpty(ctx, cl); err != nil {
		return err
	}

	holds := true
	for pause := 0; holds && (pause == 0 || flags.Waits() && pause < 50 && client.Sleep(ctx, 100*time.Millisecond)); pause++ {
		// Even if all moves have ended, the broker that is asked may need a moment to notice.
		s, err := reassign.Look(ctx, cl)
		if err != nil {
			return err
		}
		holds = nodes.Held(s, id) > 0
	}
	if holds {
		a.Say("run klamm node drain %d --wait to wait for the end", id)
		return nil
	}
	sayDrained(a, id)
	return nil
}

func sayDrained(a *app.App, id int32) {
	a.Say("node %d holds no partitions; stop it, and run klamm node remove %[1]d", id)
}

// undrain returns klamm node undrain.
func undrain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "undrain ID", Short: "End a drain, and let the node take partitions again", Args: app.Exactly("ID"),
		Example: "  klamm node undrain 3",
		Long: "End a drain. Its running moves are canceled, and the node takes partitions again. The balancer brings back\n" +
			"the replicas that --fewer-replicas has dropped.",
	}
	dry := app.DryRunFlag(c)
	form := app.OutputFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteNodes())
	c.RunE = withNodeID(func(c *cobra.Command, id int32) error {
		return planning.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			if _, ok := s.Broker(id); !ok {
				return nodes.Missing(id)
			}
			if !*dry {
				if err := nodes.Undrain(ctx, cl, s, id, func(note string) { a.Say("%s", note) }); err != nil {
					return err
				}
			}
			if form.Human() {
				filler := "klamm cluster rebalance"
				if s.Balancer.On() {
					filler = "the balancer"
				}
				a.Say("node %d %s new partitions again; %s gives it its share of the others", id,
					app.Verb(*dry, "takes", "would take"), filler)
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
				return nodes.Missing(id)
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

// removable refuses a node that holds partitions or still runs.
func removable(s *reassign.State, id int32) error {
	n := nodes.Held(s, id)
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
