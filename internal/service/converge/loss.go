package converge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// lookup returns the value that applies to a topic. isKnown is false if the brokers do not show it.
type lookup func(key string) (value string, isKnown bool)

// brokerKey returns the default for all brokers that a topic's key inherits, for the keys that limit how long records stay.
func brokerKey(key string) string {
	switch key {
	case "delete.retention.ms", "min.compaction.lag.ms":
		return "log.cleaner." + key
	case "segment.ms":
		return "log.roll.ms"
	}
	return "log." + key
}

// inherited returns the value that an existing topic has after the plan, unless it sets the key.
func (p *planner) inherited(topic, key string) (value string, isKnown bool) {
	if value, isKnown = p.want.Brokers[brokerKey(key)]; !isKnown {
		value, isKnown = p.state.Details[topic].Inherited[key]
	}
	return value, isKnown
}

// topicLoss says which records an existing topic can lose if it has some configs and the new defaults, or returns "".
func (p *planner) topicLoss(topic string, configs reconcile.Values) string {
	before := func(key string) (string, bool) { return p.state.Effective(topic, key) }
	return loss(before, func(key string) (string, bool) {
		if value, ok := configs[key]; ok {
			return value, true
		}
		return p.inherited(topic, key)
	})
}

// defaultsLoss judges topics by the configs that they have now, because the defaults change first.
func (p *planner) defaultsLoss() string {
	var affected []string
	for _, name := range sortedKeys(p.state.Topics) {
		if p.topicLoss(name, p.state.Topics[name].Configs) != "" {
			affected = append(affected, name)
		}
	}

	var lost []string
	if len(affected) > 0 {
		lost = append(lost, "records of the topics that inherit these values: "+humanize.List(affected))
	}
	if next, ok := p.want.Brokers[points.KeyRetention]; ok && isTighter(next, p.pointsRetention) {
		lost = append(lost, fmt.Sprintf("restore points beyond %s=%s", points.KeyRetention, next))
	}
	return strings.Join(lost, "; ")
}

// readPointsRetention finds out how long restore points stay, if the files set that. It asks a single broker, because
// the defaults of all brokers lack a value from server.properties.
func (p *planner) readPointsRetention(ctx context.Context) error {
	if !has(p.want.Brokers, points.KeyRetention) {
		return nil
	}

	cluster, err := p.Client.CurrentMetadata(ctx)
	if err != nil {
		return failure.Wrap(err, "could not list the brokers")
	}

	id := fmt.Sprint(cluster.Controller)
	query := settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: []string{id}, Keys: []string{points.KeyRetention}}
	row, _ := settings.Describe(ctx, p.Client, query)[id].Row(points.KeyRetention)
	p.pointsRetention = cmp.Or(client.Deref(row.Value), "-1") // an unknown value counts as the longest
	return nil
}

// loss says which records a topic can lose that it would have kept before. An unknown value counts as the worst one.
func loss(before, after lookup) string {
	hadPolicy := func(policy string) bool {
		value, _ := before("cleanup.policy")
		return slices.Contains(config.SplitList(value), policy)
	}
	getsPolicy := func(policy string) bool {
		value, isKnown := after("cleanup.policy")
		return !isKnown || slices.Contains(config.SplitList(value), policy)
	}

	var lost []string
	limit := func(key, what string, didApply bool) {
		old, exists := before(key)
		if !didApply {
			old = "-1"
		}

		if next, isKnown := after(key); exists && !isKnown {
			lost = append(lost, fmt.Sprintf("%s beyond the default of %s, which the brokers do not show", what, key))
		} else if exists && isTighter(next, old) {
			lost = append(lost, fmt.Sprintf("%s beyond %s=%s", what, key, next))
		}
	}

	if getsPolicy("delete") {
		limit("retention.ms", "records", hadPolicy("delete"))
		limit("retention.bytes", "records", hadPolicy("delete"))
	}
	if getsPolicy("compact") && hadPolicy("compact") {
		limit("delete.retention.ms", "tombstones", true)
		limit("min.compaction.lag.ms", "replaced records", true)
	} else if getsPolicy("compact") {
		lost = append(lost, "all records except the last of each key, by compaction")
	}

	if after.isTrue(queue.KeyEnable) {
		limit(queue.KeyKeepFinished, "finished jobs", before.isTrue(queue.KeyEnable))
	}
	if before.isTrue("remote.storage.enable") && !after.isTrue("remote.storage.enable") {
		lost = append(lost, "the records in tiered storage")
	}
	return strings.Join(lost, "; ")
}

func (l lookup) isTrue(key string) bool {
	value, _ := l(key)
	return reconcile.Same(key, value, "true")
}

// isTighter compares two limits. A negative one means no limit, and brokers refuse values that are not numbers.
func isTighter(next, old string) bool {
	x, _ := strconv.ParseInt(strings.TrimSpace(next), 10, 64)
	y, _ := strconv.ParseInt(strings.TrimSpace(old), 10, 64)
	return x >= 0 && (y < 0 || x < y)
}
