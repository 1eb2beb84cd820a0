package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// balancerCommand returns klamm cluster balancer.
func balancerCommand(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "balancer", Short: "Show each node's load and what the balancer moves, or pause it",
		Example: "  klamm cluster balancer\n  klamm cluster balancer --watch\n  klamm cluster balancer pause",
		Long: "Show the balancer's state, each node's loads with their distance from the mean, the partitions that\n" +
			"move and why, and the goals that are not met. The state is off, ready, moving or stalled.\n" +
			"klamm cluster health fails when it is stalled.",
		Args: cobra.ArbitraryArgs,
	}
	form := app.OutputFlag(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 {
			return app.OnlySubcommands(c, args)
		}

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			status, err := describeBalancer(ctx, cl)
			if err != nil {
				return err
			}

			list := app.List[balancer.Status]{
				Items:   []balancer.Status{*status},
				Columns: []app.Column[balancer.Status]{{Name: "state"}, {Name: "paused"}, {Name: "reason"}},
			}
			return app.PrintPages(a, form, 1, list, func(w io.Writer, s balancer.Status) { printBalancer(w, &s, a.Time()) })
		})
	}
	a.Watchable(c)

	c.AddCommand(
		switchBalancer(a, "pause", "Keep the balancer from starting moves; running moves finish", balancer.Pause),
		switchBalancer(a, "resume", "Let the balancer start moves again", balancer.Resume),
	)
	return c
}

// switchBalancer returns klamm cluster balancer pause or resume.
func switchBalancer(a *app.App, verb, short string, change func(context.Context, *client.Client) error) *cobra.Command {
	c := &cobra.Command{Use: verb, Short: short, Args: app.Exactly(), Example: "  klamm cluster balancer " + verb}
	dry := app.DryRunFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		status, err := describeBalancer(ctx, cl)
		if err != nil {
			return err
		}
		if *dry {
			a.Say("would %s the balancer", verb)
			return nil
		}

		if err := change(ctx, cl); err != nil {
			return err
		}

		switch {
		case verb == "pause":
			a.Say("paused the balancer: running moves finish, but nothing is rebuilt, drained or evened out until you resume it")
		case status.State == balancing.Off && !status.Paused:
			a.Say("the balancer is not paused, but it stays off until you run klamm cluster upgrade")
		default:
			a.Say("resumed the balancer")
		}
		return nil
	})
	return c
}

// describeBalancer returns the balancer's status, and fails if the cluster has no balancer or cannot tell its state.
func describeBalancer(ctx context.Context, cl *client.Client) (*balancer.Status, error) {
	status, err := balancer.Describe(ctx, cl)
	switch {
	case err != nil:
		return nil, err
	case !status.Supported:
		return nil, balancer.Unsupported()
	case status.State == balancing.Unknown:
		return nil, &failure.Error{
			Code: failure.CodeUnreachable,
			What: "the balancer's state is unknown",
			Why:  status.Reason,
			Try:  "klamm cluster health",
		}
	}
	return status, nil
}

// printBalancer writes the status for people.
func printBalancer(w io.Writer, s *balancer.Status, now time.Time) {
	fmt.Fprintln(w, s.Summary(now))
	if remedy := s.Remedy(); s.State == balancing.Off && !strings.Contains(s.Summary(now), remedy) {
		fmt.Fprintf(w, "try: %s\n", remedy)
	}

	if len(s.Nodes) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, s.Nodes, loadColumns())
	}
	if len(s.Moves) > 0 {
		fmt.Fprintln(w)
		_ = app.PrintTable(w, false, s.Moves, moveColumns())
	}

	if len(s.Unmet) > 0 {
		fmt.Fprintln(w)
	}
	for _, u := range s.Unmet {
		fmt.Fprintln(w, unmetText(u))
	}
}

func loadColumns() []app.Column[balancer.Node] {
	type node = balancer.Node
	return []app.Column[node]{
		{Name: "node", JSON: "id"},
		{Name: "rack", Sparse: true},
		{Name: "state", Text: nodeState},
		{Name: "replicas", Text: func(n node) string { return withDistance(fmt.Sprint(n.Replicas), n.FromMean.Replicas) }},
		{Name: "leaders", Text: func(n node) string { return withDistance(fmt.Sprint(n.Leaders), n.FromMean.Leaders) }},
		{Name: "bytes", Text: ifReported(func(n node) string { return withDistance(humanize.Bytes(n.Bytes), n.FromMean.Bytes) })},
		{Name: "disk", Text: ifReported(func(n node) string { return fmt.Sprintf("%.0f%%", 100*n.DiskLoad) })},
		{Name: "in", Text: ifReported(func(n node) string { return rateText(n.BytesIn, n.FromMean.BytesIn) })},
		{Name: "out", Text: ifReported(func(n node) string { return rateText(n.BytesOut, n.FromMean.BytesOut) })},
	}
}

// ifReported leaves a cell empty if the node has not reported yet, so that an unknown load does not look like zero.
func ifReported(text func(balancer.Node) string) func(balancer.Node) string {
	return func(n balancer.Node) string {
		if (n.Stale || n.Down) && n.Bytes == 0 && n.DiskLoad == 0 {
			return ""
		}
		return text(n)
	}
}

func rateText(bytesPerSecond int64, distance *float64) string {
	return withDistance(humanize.Bytes(bytesPerSecond)+"/s", distance)
}

func moveColumns() []app.Column[balancing.Move] {
	type move = balancing.Move
	return []app.Column[move]{
		{Name: "topic"},
		{Name: "partition"},
		{Name: "from", JSON: "removing"},
		{Name: "to", JSON: "adding"},
		{Name: "copied", Text: func(m move) string { return humanize.Bytes(m.Copied) + " of " + humanize.Bytes(m.Bytes) }},
		{Name: "goal"},
		{Name: "reason", Text: func(m move) string { return cmp.Or(m.Reason, "an earlier controller started it") }},
	}
}

func nodeState(n balancer.Node) string {
	var states []string
	switch {
	case n.Down:
		states = append(states, "down")
	case n.Stale:
		states = append(states, "no report")
	}

	switch {
	case n.Draining && n.Replicas == 0:
		states = append(states, "drained")
	case n.Draining:
		states = append(states, "draining")
	case n.Cordoned:
		states = append(states, "cordoned")
	}
	return cmp.Or(strings.Join(states, ", "), "up")
}

// withDistance adds a load's distance from the mean, if it has one.
func withDistance(load string, distance *float64) string {
	if distance == nil {
		return load
	}
	return fmt.Sprintf("%s (%+d%%)", load, int(math.Round(100**distance)))
}

func unmetText(u balancing.Unmet) string {
	kind := "goal not met"
	switch {
	case u.Stall:
		kind = "stalled"
	case u.Waiting:
		kind = "waiting"
	}
	return fmt.Sprintf("%s (%s): %s", kind, u.Goal, u.Reason)
}
