package nodeconfig

import (
	"strconv"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Dynamic resolves the keys that can change while a node runs, from the metadata and the node's Config.
type Dynamic struct {
	nodeID int32
	keys   *config.Set
	static config.Static
}

// NewDynamic returns the dynamic configuration of a node.
func NewDynamic(c *Config) *Dynamic {
	return &Dynamic{nodeID: c.NodeID, keys: c.Keys, static: controller.WithoutShared(c.Static)}
}

// Static returns the values of the configuration file, except those that only the metadata can set.
func (d *Dynamic) Static() config.Static { return d.static }

// Layers returns the broker's current configuration.
func (d *Dynamic) Layers(image *metadata.Image) config.Layers {
	return config.Layers{
		Broker:         image.Config(metadata.BrokerResource, strconv.Itoa(int(d.nodeID))),
		ClusterDefault: image.Config(metadata.BrokerResource, ""),
		Static:         d.static,
	}
}

// TopicOptions returns the options of a topic's logs, from its own configuration and that of the broker.
func (d *Dynamic) TopicOptions(image *metadata.Image, topic string) (commitlog.Options, error) {
	layers := d.Layers(image)
	layers.Resource = image.Config(metadata.TopicResource, topic)
	opts, err := commitlog.OptionsFrom(func(name string) string {
		if _, ok := d.keys.Lookup(config.Topic, name); ok {
			return d.keys.String(config.Topic, name, layers)
		}
		return d.keys.String(config.Broker, name, layers) // logs obey it, but it cannot be set on a topic
	})
	if t := image.Topic(topic); t != nil {
		opts.DeletedAt, opts.AwayMs = t.Origin.DeletedAt, t.Origin.Away
		if t.Growth.HoldsAny() { // nobody can read the records of its new partitions yet
			opts.RetentionMs, opts.RetentionBytes = -1, -1
			opts.MinCompactionLagMs = max(opts.MinCompactionLagMs, neverMs)
		}
	}
	opts.Reserved = topic == coordinator.OffsetsTopic || topic == coordinator.TransactionsTopic || topic == coordinator.SharesTopic
	return opts, err
}

// neverMs is a century, which can be added to a timestamp without an overflow.
const neverMs = 100 * 365 * 24 * 60 * 60 * 1000

// GroupValue implements group.Options.Value.
func (d *Dynamic) GroupValue(image *metadata.Image, group, key string) string {
	layers := d.Layers(image)
	if _, ok := d.keys.Lookup(config.Group, key); !ok {
		return d.keys.String(config.Broker, key, layers)
	}
	layers.Resource = image.Config(metadata.GroupResource, group)
	return d.keys.String(config.Group, key, layers)
}

// ReplicationLimits returns what the broker's current configuration says about copying partitions.
func (d *Dynamic) ReplicationLimits(image *metadata.Image) replica.Limits {
	layers := d.Layers(image)
	return replica.LimitsFrom(func(key string) string { return d.keys.String(config.Broker, key, layers) })
}
