package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/placement"
	"github.com/klamm/klamm/internal/client/reassign"
)

// rebalance returns klamm cluster rebalance.
func rebalance(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "rebalance", Short: "Spread replicas and leaders evenly over racks and nodes", Args: app.Exactly(),
		Example: "  klamm cluster rebalance                                  # shows the plan\n  klamm cluster rebalance --apply --wait --throttle 50MB",
		Long: "Spread the replicas of each partition over racks, and give all nodes the same number of replicas\nand leaders, with as few moves as possible. " +
			"Without --apply, the command only shows the plan.",
	}
	flags := planning.AddFlags(c)
	apply := c.Flags().Bool("apply", false, "carry out the plan")
	c.RunE = func(c *cobra.Command, _ []string) error {
		*flags.Dry = *flags.Dry || !*apply
		return flags.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			before, plan := s.Plan(), s.Plan()
			plan.Balance()
			moves := plan.Moves()
			if len(moves) > 0 {
				sayLoads(a, s, before, plan)
			}
			if err := flags.CarryOut(ctx, a, c, cl, moves, nil); err != nil {
				return err
			}
			if *flags.Dry {
				if len(moves) > 0 && !*apply {
					a.Say("--apply carries out this plan")
				}
				return nil
			}
			return elsewhere(ctx, a, cl, s, moves)
		})
	}
	return c
}

// sayLoads says what each node holds before and after a plan.
func sayLoads(a *app.App, s *reassign.State, before, after *placement.Plan) {
	held, led := before.Loads()
	willHold, willLead := after.Loads()
	for _, b := range s.Brokers {
		a.Say("node %d: %d -> %d replicas, %d -> %d leaders", b.ID, held[b.ID], willHold[b.ID], led[b.ID], willLead[b.ID])
	}
}

// elsewhere gives partitions that do not move their preferred leaders.
func elsewhere(ctx context.Context, a *app.App, cl *client.Client, s *reassign.State, moves []placement.Move) error {
	moving := map[string]bool{}
	for _, mv := range moves {
		moving[fmt.Sprintf("%s/%d", mv.Topic, mv.ID)] = true
	}
	var rest []placement.Move
	for _, p := range s.Partitions {
		if now := s.Topics[p.Topic].Partitions[p.ID]; !moving[p.String()] && now.Leader >= 0 && now.Leader != p.Replicas[0] {
			rest = append(rest, placement.Move{Topic: p.Topic, ID: p.ID, From: p.Replicas, To: p.Replicas})
		}
	}
	n, err := reassign.Elect(ctx, cl, rest)
	if n > 0 {
		a.Say("%s got the preferred leader back", humanize.Count(n, "partition"))
	}
	return err
}
