package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/reassign"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// drainByBalancer leaves a drain to the balancer, and watches it with --wait.
func drainByBalancer(
	ctx context.Context, a *app.App, cl *client.Client, flags *planning.Flags, s *reassign.State, d *nodes.Drain, id int32,
) error {
	if *flags.Dry {
		return showEstimate(a, flags, d.Moves)
	}
	if err := d.Delegate(ctx, cl); err != nil {
		return err
	}

	held := nodes.Held(s, id)
	if held == 0 {
		sayDrained(a, id)
		return flags.Show(a, nil)
	}

	a.Say("the balancer drains node %d of %s; klamm node undrain %[1]d ends that", id, humanize.Count(held, "partition"))
	if !flags.Waits() {
		if s.Balancer.State == balancing.Stalled {
			a.Say("%s", balancerWarning(s.Balancer))
		}
		a.Say("run klamm node drain %d --wait to wait for the end, or klamm cluster balancer to see the progress", id)
		return showEstimate(a, flags, d.Moves)
	}

	// The status can be a round old, so the metadata has the last word.
	var after kadm.Metadata
	begun := false
	err := watchBalancer(ctx, a, cl, fmt.Sprintf("node %d is not drained yet", id), func(status *balancer.Status) bool {
		node, known := status.Node(id)
		if known && node.Draining && node.Replicas > 0 {
			begun = true
			return false
		}
		if known && begun && !node.Draining {
			return true // someone has undrained it
		}

		var err error
		after, err = cl.Admin.Metadata(ctx)
		return err == nil && nodes.Held(&reassign.State{Topics: after.Topics}, id) == 0
	})
	if err != nil {
		return err
	}
	if after.Topics == nil || nodes.Held(&reassign.State{Topics: after.Topics}, id) > 0 {
		return &failure.Error{
			Code: failure.CodeStopped,
			What: fmt.Sprintf("node %d still holds partitions", id),
			Why:  "its drain was ended while this command waited",
			Try:  fmt.Sprintf("klamm node drain %d --wait", id),
		}
	}

	err = flags.Show(a, movesSince(s, after.Topics, id))
	sayDrained(a, id)
	return err
}

// balancerFills reports whether the balancer can be expected to give a node its share now.
func balancerFills(ctx context.Context, cl *client.Client, s *reassign.State, id int32) bool {
	if !s.Balancer.On() || holdsBack(s.Balancer) {
		return false
	}
	if slices.ContainsFunc(s.Fenced, func(down int32) bool { return nodes.Held(s, down) > 0 }) {
		return false
	}
	return nodes.Held(s, id) == 0 || len(s.Balancer.Moves) > 0 || !balancer.FillsOnlyEmptyNodes(ctx, cl, id)
}

// holdsBack reports whether the balancer waits for more than its own moves and the reports of new nodes.
func holdsBack(status *balancer.Status) bool {
	waits := slices.ContainsFunc(status.Unmet, func(u balancing.Unmet) bool { return u.Waiting })
	return waits && len(status.Moves) == 0 && !awaitsReports(status)
}

func awaitsReports(status *balancer.Status) bool {
	return slices.ContainsFunc(status.Nodes, func(n balancer.Node) bool { return n.Stale && !n.Down })
}

// fillByBalancer leaves a new node to the balancer, and watches it with --wait. It returns false if the balancer has come to
// rest without filling the node.
func fillByBalancer(ctx context.Context, a *app.App, cl *client.Client, flags *planning.Flags, s *reassign.State,
	id int32) (bool, error) {
	plan := s.Plan()
	plan.Fill(id, tolerance)
	expected := plan.Moves()
	if len(expected) == 0 && len(s.Balancer.Moves) == 0 {
		a.Say("nothing to move")
		return true, flags.Show(a, nil)
	}
	if *flags.Dry {
		return true, showEstimate(a, flags, expected)
	}

	a.Say("the balancer gives node %d its share; klamm cluster balancer shows the progress", id)
	if !flags.Waits() {
		return true, showEstimate(a, flags, expected)
	}

	last := s.Balancer
	err := watchBalancer(ctx, a, cl, fmt.Sprintf("node %d does not have its share yet", id), func(status *balancer.Status) bool {
		rests := atRest(last, status, id)
		last = status
		return rests || status.State == balancing.Off
	})
	if err != nil {
		return true, err
	}
	if !last.On() || last.Emptied(id) || holdsBack(last) {
		return false, nil
	}

	after, err := cl.Admin.Metadata(ctx)
	if err != nil {
		return true, failure.Wrap(err, "could not describe the cluster")
	}

	err = flags.Show(a, movesSince(s, after.Topics, id))
	node, _ := last.Node(id)
	a.Say("node %d holds %s and leads %d", id, humanize.Count(node.Replicas, "replica"), node.Leaders)
	for _, u := range last.Unmet {
		a.Say("%s", unmetText(u))
	}
	return true, err
}

// atRest reports whether two successive rounds knew all loads, and moved nothing. One is not enough, because it may be older than
// the node.
func atRest(earlier, later *balancer.Status, id int32) bool {
	for _, status := range []*balancer.Status{earlier, later} {
		_, known := status.Node(id)
		moves := status.State == balancing.Moving || len(status.Moves) > 0
		if !known || status.PlannedAt == nil || moves || awaitsReports(status) {
			return false
		}
	}

	before, _ := earlier.Node(id)
	after, _ := later.Node(id)
	return !later.PlannedAt.Equal(*earlier.PlannedAt) && before.Replicas == after.Replicas && before.Leaders == after.Leaders
}

// watchBalancer shows the balancer's progress and its stalls until done returns true. unfinished describes a timeout.
func watchBalancer(ctx context.Context, a *app.App, cl *client.Client, unfinished string,
	done func(*balancer.Status) bool) error {
	line := a.Progress("", 0)
	defer line.Done()

	delays := backoff.New(50*time.Millisecond, time.Second)
	why, warned := "the balancer continues without this command", ""
	for {
		status, err := balancer.Describe(ctx, cl)
		if err != nil && ctx.Err() == nil {
			return err
		}

		if err == nil {
			if done(status) {
				return nil
			}

			why = "the balancer is " + status.Summary(a.Time())
			warning := balancerWarning(status)
			if warning != "" && warning != warned {
				line.Done()
				a.Say("%s", warning)
			}
			warned = warning
			line.Show(status.Summary(a.Time()))
		}

		if !delays.Wait(ctx) {
			return &failure.Error{Code: failure.CodeTimeout, What: unfinished, Why: why, Try: "klamm cluster balancer"}
		}
	}
}

// balancerWarning says why the balancer needs the operator, or returns "".
func balancerWarning(status *balancer.Status) string {
	switch {
	case status.Paused:
		return "warning: the balancer is paused; try: " + status.Remedy()
	case status.State == balancing.Stalled:
		return fmt.Sprintf("warning: the balancer has stalled: %s; try: %s", status.Reason, status.Remedy())
	case !status.On():
		return fmt.Sprintf("warning: the balancer's state is %s: %s", status.State, status.Reason)
	}
	return ""
}

// showEstimate prints the command's own plan in place of the balancer's, which is made a few moves at a time.
func showEstimate(a *app.App, flags *planning.Flags, moves []placement.Move) error {
	if !*flags.Dry && flags.Form.Human() {
		return nil
	}

	var total int64
	for _, mv := range moves {
		total += mv.Copied()
	}

	err := flags.Show(a, moves)
	a.Say("the balancer %s about %s, %s to copy; it may choose other moves than these",
		app.Verb(*flags.Dry, "moves", "would move"), humanize.Count(len(moves), "partition"), humanize.Bytes(total))
	return err
}

// movesSince returns the partitions that have left or joined a node since an earlier state.
func movesSince(before *reassign.State, after kadm.TopicDetails, id int32) (moves []placement.Move) {
	for _, p := range before.Partitions {
		from := slices.DeleteFunc(slices.Concat(p.Replicas, p.Removing), func(b int32) bool {
			return slices.Contains(p.Adding, b)
		})
		now, exists := after[p.Topic].Partitions[p.ID]
		if exists && slices.Contains(from, id) != slices.Contains(now.Replicas, id) {
			moves = append(moves, placement.Move{Topic: p.Topic, ID: p.ID, From: from, To: now.Replicas, Bytes: p.Bytes})
		}
	}
	return moves
}
