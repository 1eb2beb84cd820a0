package converge

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/points"
)

// inherited returns the value that an existing topic has after the plan, unless it sets the key.
func (p *planner) inherited(topic, key string) (value string, isKnown bool) {
	value, isKnown = p.want.Brokers[impact.BrokerKey(key)]
	if !isKnown {
		value, isKnown = p.state.Details[topic].Inherited[key]
	}
	return value, isKnown
}

// topicLoss says which records an existing topic can lose if it has some configs and the new defaults, or returns "".
func (p *planner) topicLoss(topic string, configs reconcile.Values) string {
	change := p.topicChange(topic, configs)
	return impact.Loss(change.Before, change.After)
}

func (p *planner) topicChange(topic string, configs reconcile.Values) impact.Change {
	before := func(key string) (string, bool) { return p.state.Effective(topic, key) }
	after := func(key string) (string, bool) {
		if value, ok := configs[key]; ok {
			return value, true
		}
		return p.inherited(topic, key)
	}
	return impact.Change{Topic: topic, Before: before, After: after}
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
	if loss := impact.PointsLoss(p.pointsRetention, p.want.Brokers[points.KeyRetention]); loss != "" {
		lost = append(lost, loss)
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
