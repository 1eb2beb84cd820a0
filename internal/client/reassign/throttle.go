package reassign

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/placement"
	"github.com/klamm/klamm/internal/client/settings"
)

// The keys that limit replication: rates on brokers, and the replicas on topics that they apply to.
const (
	LeaderRate       = "leader.replication.throttled.rate"
	FollowerRate     = "follower.replication.throttled.rate"
	LeaderReplicas   = "leader.replication.throttled.replicas"
	FollowerReplicas = "follower.replication.throttled.replicas"
)

// Throttle limits the moves to a number of bytes per second on each broker. Call it before Start.
func Throttle(ctx context.Context, cl *client.Client, moves []placement.Move, rate int64) error {
	brokers := map[int32]bool{}
	from, to := map[string][]string{}, map[string][]string{}
	for _, mv := range moves {
		if len(mv.Adding()) == 0 {
			continue
		}
		for _, id := range mv.From {
			brokers[id] = true
			from[mv.Topic] = append(from[mv.Topic], fmt.Sprintf("%d:%d", mv.ID, id))
		}
		for _, id := range mv.Adding() {
			brokers[id] = true
			to[mv.Topic] = append(to[mv.Topic], fmt.Sprintf("%d:%d", mv.ID, id))
		}
	}
	if len(brokers) == 0 {
		return nil
	}
	limit := fmt.Sprint(rate)
	ids := slices.Sorted(maps.Keys(brokers))
	for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, humanize.IDTexts(ids), []settings.Change{{Key: LeaderRate, Value: &limit}, {Key: FollowerRate, Value: &limit}}, false) {
		if o.Err != nil {
			return o.Failure("could not limit the replication of broker %s", o.Name)
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(to)) {
		leaders, followers := strings.Join(from[topic], ","), strings.Join(to[topic], ",")
		changes := []settings.Change{{Key: LeaderReplicas, Op: kmsg.IncrementalAlterConfigOpAppend, Value: &leaders}, {Key: FollowerReplicas, Op: kmsg.IncrementalAlterConfigOpAppend, Value: &followers}}
		for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeTopic, []string{topic}, changes, false) {
			if o.Err != nil {
				return o.Failure("could not limit the replication of topic %s", o.Name)
			}
		}
	}
	return nil
}

// Unthrottle removes the limits from brokers and topics that have some. It returns how many had.
func Unthrottle(ctx context.Context, cl *client.Client, brokers []int32, topics []string) (count int, err error) {
	for _, of := range []struct {
		kind  kmsg.ConfigResourceType
		names []string
		keys  []string
	}{
		{kmsg.ConfigResourceTypeBroker, humanize.IDTexts(brokers), []string{LeaderRate, FollowerRate}},
		{kmsg.ConfigResourceTypeTopic, topics, []string{LeaderReplicas, FollowerReplicas}},
	} {
		for name, r := range settings.Describe(ctx, cl, settings.Query{Kind: of.kind, Names: of.names, Keys: of.keys}) {
			var changes []settings.Change
			for _, row := range r.Rows {
				if !row.IsDefault() {
					changes = append(changes, settings.Change{Key: row.Key, Op: kmsg.IncrementalAlterConfigOpDelete})
				}
			}
			if len(changes) == 0 {
				continue
			}
			count++
			for _, o := range settings.Alter(ctx, cl, of.kind, []string{name}, changes, false) {
				if o.Err != nil {
					return count, o.Failure("could not remove the replication limit of %s", o.Name)
				}
			}
		}
	}
	return count, nil
}

// Release removes the limits that Throttle has set for moves.
func Release(ctx context.Context, cl *client.Client, moves []placement.Move) error {
	topics, brokers := map[string]bool{}, map[int32]bool{}
	for _, mv := range moves {
		topics[mv.Topic] = true
		for _, id := range slices.Concat(mv.From, mv.To) {
			brokers[id] = true
		}
	}
	_, err := Unthrottle(ctx, cl, sorted(brokers), sorted(topics))
	return err
}
