package balancer

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// Summary says in one line what the balancer does, beginning with its state.
func (s *Status) Summary(now time.Time) string {
	switch {
	case s.Paused && len(s.Moves) > 0:
		return fmt.Sprintf("paused: it starts no moves, and lets %s finish", humanize.Count(len(s.Moves), "move"))
	case s.Paused:
		return "paused: it starts no moves, and rebuilds no replicas"
	case !s.On() || s.State == balancing.Stalled:
		return fmt.Sprintf("%s: %s", s.State, s.Reason)
	}

	var parts []string
	if len(s.Moves) > 0 {
		parts = append(parts, s.Progress())
	}
	for _, n := range s.Nodes {
		if activity := n.activity(now); activity != "" {
			parts = append(parts, activity)
		}
	}

	switch {
	case len(parts) > 0:
		return fmt.Sprintf("%s: %s", s.State, humanize.Some(parts, 4, "and more"))
	case s.State == balancing.Moving:
		return string(s.State)
	case len(s.Unmet) > 0:
		return fmt.Sprintf("%s: %s", s.State, s.Unmet[0].Reason)
	}
	return fmt.Sprintf("%s: nothing has to move", s.State)
}

// Progress says how many partitions move for which goals, and how far they are.
func (s *Status) Progress() string {
	var copied, total int64
	var goals []string
	for _, m := range s.Moves {
		copied += m.Copied
		total += m.Bytes
		if m.Goal != "" && !slices.Contains(goals, m.Goal) {
			goals = append(goals, m.Goal)
		}
	}

	text := humanize.Count(len(s.Moves), "partition")
	if len(goals) > 0 {
		text += fmt.Sprintf(" (%s)", strings.Join(goals, ", "))
	}
	return fmt.Sprintf("%s with %s of %s copied", text, humanize.Bytes(copied), humanize.Bytes(total))
}

// Remedy returns the command that turns the balancer on, or that shows why it has stalled. It is empty if neither is needed.
func (s *Status) Remedy() string {
	switch {
	case !s.Supported:
		return Unsupported().Try
	case s.Paused:
		return "klamm cluster balancer resume"
	case s.State == balancing.Off:
		return "klamm cluster upgrade"
	case s.State == balancing.Stalled:
		return "klamm cluster balancer"
	}
	return ""
}

// activity describes the node's drain or rebuild, or returns "" if it has none.
func (n Node) activity(now time.Time) string {
	left := humanize.Count(n.Replicas, "replica")
	switch {
	case n.Replicas == 0:
		return ""
	case n.Draining:
		return fmt.Sprintf("draining node %d (%s left)", n.ID, left)
	case !n.Down || n.RebuildAt.IsZero():
		return ""
	case !n.RebuildAt.After(now):
		return fmt.Sprintf("rebuilding the replicas of node %d (%d left)", n.ID, n.Replicas)
	}

	wait := humanize.Duration(max(n.RebuildAt.Sub(now).Round(time.Second), time.Second))
	if n.Stranded == 0 {
		return fmt.Sprintf("the replicas of node %d will be rebuilt in %s", n.ID, wait)
	}

	text := fmt.Sprintf("%d of %s of node %d cannot be rebuilt, because %s", n.Stranded, left, n.ID, n.StrandedReason)
	if n.Stranded < n.Replicas {
		text += "; the rest will be rebuilt in " + wait
	}
	return text
}
