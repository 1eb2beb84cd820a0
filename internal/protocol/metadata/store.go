package metadata

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// HasStore reports whether the broker has registered with a store for tiered storage.
func (b *Broker) HasStore() bool { return b.StoreLevel() > 0 }

// StoreDiffers reports whether the broker has found that its store is not the other brokers'. HasStore is false then.
func (b *Broker) StoreDiffers() bool {
	return slices.ContainsFunc(b.Features, func(f FeatureRange) bool { return f.Name == tiering.OtherStoreFeature })
}

// StoreLevel returns the level of tiering.StoreFeature in the broker's registration, or 0 if it has no store.
func (b *Broker) StoreLevel() int16 {
	for _, f := range b.Features {
		if f.Name == tiering.StoreFeature {
			return f.Max
		}
	}
	return 0
}

// NeedsStore reports whether only brokers with a store can serve a topic.
func (i *Image) NeedsStore(topic string) bool { return tiering.Enabled(i.Config(TopicResource, topic)) }
