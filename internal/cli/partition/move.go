package partition

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/placement"
)

// move returns klamm partition move.
func move(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "move [TOPIC[:PARTITIONS]...]", Short: "Move replicas to other brokers, or change their number",
		Example: "  klamm partition move orders:0 --to 2,3,1       # broker 2 leads\n  klamm partition move orders -r 3 --wait        # three replicas of each partition\n" +
			"  klamm partition move --single-copies           # replicate what has one replica\n  klamm partition move 'shop-*' --off 4 --throttle 50MB\n  klamm partition move orders -r 3 --dry-run",
		Long: "Move replicas to other brokers, or change their number. Clients are served all the time. Unless\n--to names the brokers, they are chosen so that racks and brokers are used evenly. " + topics.SelectionHelp,
	}
	flags := planning.AddFlags(c)
	to := c.Flags().Int32Slice("to", nil, "brokers that will hold the partitions; the first one leads")
	factor := c.Flags().IntP("replicas", "r", 0, "number of replicas")
	off := c.Flags().Int32("off", -1, "broker to move away from")
	single := c.Flags().Bool("single-copies", false, "give all partitions with one replica three of them, or as many as there are brokers")
	c.ValidArgsFunction = a.CompleteTopics()
	for _, name := range []string{"to", "off"} {
		_ = c.RegisterFlagCompletionFunc(name, a.CompleteNodes())
	}
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		ways := 0
		for _, name := range []string{"to", "replicas", "off", "single-copies"} {
			if c.Flags().Changed(name) {
				ways++
			}
		}
		switch {
		case ways != 1:
			return app.Usage(c, "use one of --to, -r, --off and --single-copies")
		case len(want) == 0 && !*single && *off < 0:
			return app.Usage(c, "TOPIC is missing")
		case c.Flags().Changed("replicas") && *factor < 1:
			return app.Usage(c, "-r %d: a partition needs at least one replica", *factor)
		}
		return flags.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			found, fails := topics.Select(ctx, cl, s.Topics, want)
			picked := topics.SetOf(found)
			in := func(p placement.Partition) bool { return picked.Lookup(p.Topic, p.ID) }
			plan := s.Plan()
			var stuck []placement.Partition
			switch {
			case len(*to) > 0:
				if err := checkBrokers(c, s, *to); err != nil {
					return err
				}
				plan.Set(func(p placement.Partition) []int32 {
					if in(p) {
						return *to
					}
					return nil
				})
			case *factor > 0:
				stuck = plan.Replicate(*factor, in)
			case *single:
				*factor = min(3, s.OpenBrokers())
				stuck = plan.Replicate(*factor, func(p placement.Partition) bool { return in(p) && len(p.Replicas) == 1 })
			default:
				if _, ok := s.Broker(*off); !ok {
					return failure.NotFound("broker", strconv.Itoa(int(*off)), "klamm node list")
				}
				stuck = plan.Empty(*off, in)
			}
			if len(*to) == 0 {
				if err := s.Complete(plan, stuck); err != nil {
					return err
				}
			}
			ongoing := slices.DeleteFunc(s.Moving, func(mv placement.Move) bool { return !picked.Lookup(mv.Topic, mv.ID) })
			moves := plan.Moves()
			if s.Balancer.On() && len(moves) > 0 && *factor == 0 {
				a.Say("note: after a day, the balancer may move these partitions again to even out the load")
			}
			return flags.CarryOut(ctx, a, c, cl, moves, fails, ongoing...)
		})
	})
	return c
}

// checkBrokers refuses a list of replicas that names a broker twice, or one that does not exist.
func checkBrokers(c *cobra.Command, s *reassign.State, ids []int32) error {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return app.Usage(c, "--to names broker %d twice", id)
		}
		if _, ok := s.Broker(id); !ok {
			return failure.NotFound("broker", strconv.Itoa(int(id)), "klamm node list")
		}
	}
	return nil
}

// moving is a row of moves.
type moving struct {
	reassign.Moving
	Rate *float64 `json:"bytes_per_second"` // null if unknown
}

// left returns the time that a move still needs, or why it waits, for people.
func (r moving) left() string {
	if r.Obstacle != "" {
		return "waits: " + r.Obstacle
	}
	return planning.LeftText(r.Total-r.Copied, client.Deref(r.Rate))
}

// moves returns klamm partition moves.
func moves(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "moves [TOPIC[:PARTITIONS]...]", Short: "Show the partitions that are moving, with progress and time left",
		Example: "  klamm partition moves\n  klamm partition moves --watch",
		Long:    "Show the partitions that are moving. The time left is estimated from what is copied within a second. " + topics.SelectionHelp,
	}
	form := app.OutputFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		return movers(a, c, want, func(ctx context.Context, cl *client.Client, set kadm.TopicsSet, fails []*failure.Error) error {
			first, err := reassign.List(ctx, cl, set)
			if err != nil {
				return err
			}
			rows := make([]moving, len(first))
			for i := range first {
				rows[i].Moving = first[i]
			}
			if began := a.Time(); len(rows) > 0 && client.Sleep(ctx, time.Second) {
				second, err := reassign.List(ctx, cl, set)
				if err != nil {
					return err
				}
				rows = rates(first, second, a.Time().Sub(began))
			}
			return app.PrintFound(a, form, app.List[moving]{
				Items: rows, ID: func(r moving) string { return name(r.Topic, r.Partition) },
				Columns: []app.Column[moving]{
					{Name: "topic"}, {Name: "partition"}, {Name: "to"}, {Name: "adding", JSON: "adding_replicas"}, {Name: "removing", JSON: "removing_replicas"},
					{Name: "copied", JSON: "bytes_copied", Text: func(r moving) string { return humanize.Bytes(r.Copied) + " of " + humanize.Bytes(r.Total) }},
					{Name: "rate", JSON: "bytes_per_second", Text: func(r moving) string {
						if r.Rate == nil {
							return "-"
						}
						return humanize.Bytes(int64(*r.Rate)) + "/s"
					}},
					{Name: "left", Text: moving.left},
				},
			}, fails, "no partitions are moving")
		})
	})
	a.Watchable(c)
	return c
}

// rates returns the moves that are still under way after some time, with the rate of each.
func rates(before, after []reassign.Moving, took time.Duration) []moving {
	rows := []moving{}
	for _, now := range after {
		r := moving{Moving: now}
		for _, old := range before {
			if old.Topic == now.Topic && old.Partition == now.Partition && took > 0 {
				n := float64(max(0, now.Copied-old.Copied)) / took.Seconds()
				r.Rate = &n
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// withSelections returns the RunE of a command whose arguments select partitions.
func withSelections(f func(*cobra.Command, []topics.Selection) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		want, err := topics.ParseSelections(args)
		if err != nil {
			return app.Misuse(c, err)
		}
		return f(c, want)
	}
}

// movers calls f with the partitions that want selects, nil for all.
func movers(a *app.App, c *cobra.Command, want []topics.Selection, f func(context.Context, *client.Client, kadm.TopicsSet, []*failure.Error) error) error {
	return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
		if len(want) == 0 {
			return f(ctx, cl, nil, nil)
		}
		found, fails, err := topics.Partitions(ctx, cl, want)
		if err != nil {
			return err
		}
		if len(found) == 0 {
			return app.Partly(a, 0, fails)
		}
		return f(ctx, cl, topics.SetOf(found), fails)
	})
}

// cancel returns klamm partition cancel.
func cancel(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "cancel [TOPIC[:PARTITIONS]...]", Short: "Cancel moves, so that the partitions keep the replicas they had",
		Example: "  klamm partition cancel             # all moves\n  klamm partition cancel orders:0", Long: "Cancel moves. The partitions keep the replicas that they had before. " + topics.SelectionHelp,
	}
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		return movers(a, c, want, func(ctx context.Context, cl *client.Client, set kadm.TopicsSet, fails []*failure.Error) error {
			now, err := reassign.List(ctx, cl, set)
			if err != nil {
				return err
			}
			if len(now) > 0 {
				warnOfRestarts(ctx, a, cl, now)
			}
			if !*dry {
				var more []*failure.Error
				if now, more, err = reassign.Cancel(ctx, cl, now); err != nil {
					return err
				}
				fails = append(fails, more...)
			}
			verb := app.Verb(*dry, "canceled", "would cancel")
			if len(now) > 0 {
				a.Say("%s the moves of %s", verb, humanize.Count(len(now), "partition"))
			}
			return app.PrintFound(a, form, app.List[reassign.Moving]{
				Items: now, ID: func(r reassign.Moving) string { return name(r.Topic, r.Partition) },
				Columns: []app.Column[reassign.Moving]{{Name: "topic"}, {Name: "partition"}, {Name: "adding", JSON: "adding_replicas"}, {Name: "removing", JSON: "removing_replicas"}},
			}, fails, "no partitions are moving")
		})
	})
	return c
}

// warnOfRestarts says that the balancer may start again what is about to be canceled.
func warnOfRestarts(ctx context.Context, a *app.App, cl *client.Client, moving []reassign.Moving) {
	status, err := balancer.Describe(ctx, cl)
	if err != nil || !status.On() {
		return // the moves can be canceled all the same
	}

	for _, mv := range moving {
		if _, own := status.Move(mv.Topic, mv.Partition); own || slices.ContainsFunc(mv.Removing, status.Draining) {
			a.Say("warning: the balancer may start such moves again; to prevent that, run klamm cluster balancer pause first")
			return
		}
	}
}

// result is a row of verify.
type result struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
	State     string  `json:"state"` // ok, offline, out_of_sync, led_by_another or moving
}

// verify returns klamm partition verify.
func verify(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "verify [TOPIC[:PARTITIONS]...]", Short: "Check that all moves have ended, and remove their limits",
		Example: "  klamm partition verify\n  klamm partition verify orders && echo done",
		Long: "Check that no partition is moving or has replicas that are not in sync. " +
			"Then remove the limits\nthat --throttle has left behind. The exit code is 6 if a partition is not done yet.\n" +
			"The balancer's moves count only if they drain a node or replace a replica that is out of sync. " +
			topics.SelectionHelp,
	}
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = withSelections(func(c *cobra.Command, want []topics.Selection) error {
		return planning.Run(a, c, func(ctx context.Context, cl *client.Client, s *reassign.State) error {
			found, fails := topics.Select(ctx, cl, s.Topics, want)
			var open []result
			for _, p := range found {
				r := result{p.Topic, p.Partition, p.Replicas, s.Verify(p)}
				if r.State != reassign.StateOK && r.State != reassign.StateElsewhere {
					open = append(open, r)
				}
			}
			if !*dry && !s.ClientsMove() {
				n, err := s.UnthrottleAll(ctx, cl)
				if err != nil {
					return err
				}
				if n > 0 {
					a.Say("removed the replication limits")
				}
			}
			if err := app.PrintFound(a, form, app.List[result]{
				Items: open, ID: func(r result) string { return name(r.Topic, r.Partition) },
				Columns: []app.Column[result]{{Name: "topic"}, {Name: "partition"}, {Name: "replicas"}, {Name: "state"}},
			}, fails, fmt.Sprintf("all replicas of %s are in place and in sync", humanize.Count(len(found), "partition"))); err != nil || len(open) == 0 {
				return err
			}
			return &failure.Error{
				Code: failure.CodeUnhealthy, What: fmt.Sprintf("%d of %s not done", len(open), humanize.Count(len(found), "partition")),
				Why: fmt.Sprintf("%s is %s", name(open[0].Topic, open[0].Partition), strings.ReplaceAll(open[0].State, "_", " ")), Try: "klamm partition moves, or klamm cluster health",
			}
		})
	})
	return c
}
