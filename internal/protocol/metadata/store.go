package metadata

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// HasStore reports whether the broker has registered with a store for tiered storage.
func (b *Broker) HasStore() bool {
	return slices.ContainsFunc(b.Features, func(f FeatureRange) bool { return f.Name == tiering.StoreFeature })
}

// NeedsStore reports whether only brokers with a store can serve a topic.
func (i *Image) NeedsStore(topic string) bool { return tiering.Enabled(i.Config(TopicResource, topic)) }
