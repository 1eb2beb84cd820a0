package nodes

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/kafka/release"
	"github.com/klamm/klamm/internal/placement"
)

// Warnings say what the drain cannot move, and which partitions it leaves with fewer replicas.
func (d *Drain) Warnings(ctx context.Context, cl *client.Client) (warnings []string) {
	var leaderless, reduced []placement.Move
	for _, mv := range d.Moves {
		if d.state.Topics[mv.Topic].Partitions[mv.ID].Leader < 0 {
			leaderless = append(leaderless, mv)
		}
		if len(mv.To) < len(mv.From) {
			reduced = append(reduced, mv)
		}
	}

	if len(leaderless) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s no leader to copy from, so the drain cannot end until a node with the "+
			"records is back: %s; if none comes back, see klamm explain %s:%d",
			countWith(leaderless, "has", "have"), names(leaderless), leaderless[0].Topic, leaderless[0].ID))
	}
	if len(reduced) == 0 {
		return warnings
	}

	warnings = append(warnings, fmt.Sprintf("%s a replica: %s; %s",
		countWith(reduced, "loses", "lose"), names(reduced), d.recovery(ctx, cl, reduced[0])))

	fragile, err := atMinISR(ctx, cl, reduced)
	if len(fragile) > 0 {
		warnings = append(warnings, fmt.Sprintf("%s left with no more replicas than min.insync.replicas, so one more failure "+
			"stops writes with acks=all: %s", countWith(fragile, "is", "are"), names(fragile)))
	}
	if err != nil {
		warnings = append(warnings, "some may be left with no more replicas than min.insync.replicas: "+err.Error())
	}
	return warnings
}

// recovery says how the replicas that the drain drops come back. first is the move of one of them.
func (d *Drain) recovery(ctx context.Context, cl *client.Client, first placement.Move) string {
	status := d.state.Balancer
	switch {
	case !status.On() && !status.Paused, release.Require08(ctx, cl) != nil:
		return fmt.Sprintf("an undrain does not bring it back, but klamm partition move %s -r %d does, for each topic",
			first.Topic, len(first.From))
	case status.Paused:
		return "once it is resumed, the balancer brings it back after an undrain, or on a new node"
	}
	return "the balancer brings it back after an undrain, or on a new node"
}

// atMinISR returns the moves that leave a partition no replica to spare. The error is about a topic that it could not judge.
func atMinISR(ctx context.Context, cl *client.Client, moves []placement.Move) (fragile []placement.Move, err error) {
	const key = "min.insync.replicas"
	topics := client.Map(moves, func(mv placement.Move) string { return mv.Topic })
	slices.Sort(topics)
	query := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: slices.Compact(topics), Keys: []string{key}}
	configs := settings.Describe(ctx, cl, query)

	for _, mv := range moves {
		if f := configs[mv.Topic].Failure("could not read the configuration of topic %s", mv.Topic); f != nil {
			err = f
		} else if least, _ := configs[mv.Topic].Int(key); int64(len(mv.To)) <= least {
			fragile = append(fragile, mv)
		}
	}
	return fragile, err
}

// countWith counts the partitions of some moves, with the form of a verb that fits.
func countWith(moves []placement.Move, one, many string) string {
	return humanize.Count(len(moves), "partition") + " " + humanize.Pick(len(moves), one, many)
}

// names lists the partitions of some moves. Users' topics come first, because only a few are named.
func names(moves []placement.Move) string {
	var users, internal []string
	for _, mv := range moves {
		name := fmt.Sprintf("%s/%d", mv.Topic, mv.ID)
		if name[0] == '_' {
			internal = append(internal, name)
		} else {
			users = append(users, name)
		}
	}
	return humanize.List(append(users, internal...))
}
