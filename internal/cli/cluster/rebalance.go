package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/placement"
)

// tolerance is how far a node may be from its share of a load before a command moves anything for it.
const tolerance = 0.1

// rebalance returns klamm cluster rebalance.
func rebalance(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "rebalance", Short: "Spread bytes, replicas and leaders evenly over racks and nodes", Args: app.Exactly(),
		Example: "  klamm cluster rebalance                                  # shows the plan\n  klamm cluster rebalance --apply --wait --throttle 50MB",
		Long: "Rebuild the replicas of failed log directories, spread each partition over racks, relieve disks\n" +
			"that are more than 85% full, and give each node its share of the bytes, replicas and leaders,\n" +
			"within 10%. The plan says why each partition moves, and which goals it cannot meet.\n" +
			"Without --apply, the command only shows the plan.",
	}
	flags := planning.AddFlags(c)
	apply := c.Flags().Bool("apply", false, "carry out the plan")
	c.RunE = func(c *cobra.Command, _ []string) error {
		*flags.Dry = *flags.Dry || !*apply
		return flags.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			plan := s.Plan()
			before := plan.Holdings()
			unmet := plan.Rebalance(tolerance)
			moves := plan.Moves()
			if len(moves) > 0 {
				sayHoldings(a, s, before, plan.Holdings())
			}
			sayGaps(a, s, unmet)
			if len(moves) > 0 && s.Balancer.On() {
				a.Say("note: the balancer is on, and evens out the load by itself; " +
					"it leaves what this command moves in place for a day")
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

// sayHoldings says what each node holds before and after a plan.
func sayHoldings(a *app.App, s *reassign.State, before, after map[int32]placement.Holding) {
	for _, b := range s.Brokers {
		now, then := before[b.ID], after[b.ID]
		a.Say("node %d: %d -> %d replicas, %d -> %d leaders, %s -> %s",
			b.ID, now.Replicas, then.Replicas, now.Leaders, then.Leaders, humanize.Bytes(now.Bytes), humanize.Bytes(then.Bytes))
	}
}

// sayGaps says which nodes a plan leaves out or knows too little about, and which goals it does not meet.
func sayGaps(a *app.App, s *reassign.State, unmet []placement.Unmet) {
	for _, b := range s.Brokers {
		switch {
		case b.Stale:
			a.Say("warning: node %d did not report its sizes, so the plan may be uneven; try: klamm node describe %[1]d", b.ID)
		case s.Balancer.On() && s.Balancer.Draining(b.ID) && nodes.Held(s, b.ID) > 0:
			a.Say("the balancer is draining node %d, so this plan leaves it out", b.ID)
		case b.Fenced && nodes.Held(s, b.ID) > 0:
			a.Say("node %d is down and keeps its replicas; if it never comes back: klamm node drain %[1]d", b.ID)
		case b.Cordoned && nodes.Held(s, b.ID) > 0:
			a.Say("node %d takes no new replicas and keeps those that it has; klamm node drain %[1]d moves them", b.ID)
		}
	}
	for _, u := range unmet {
		a.Say("goal not met (%s): %s", u.Goal, u.Reason)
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
