package metadata

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Capabilities that every supported node has. They are never finalized, and this release does not look for them. Nodes
// still register with them, because releases.Oldest turns each off while a registration lacks it.
const (
	// DeletedFeature says that a broker keeps the logs of deleted topics. Without it, they cannot be restored.
	DeletedFeature = "klamm.deleted.topics"
	// ReportsFeature says that a node sends and uses wire.ReplicaReport, and keeps Partition.UncleanEpoch. Without it,
	// leaders are replaced without a handover, and elected without a comparison of their logs.
	ReportsFeature = "klamm.replica.reports"
	// SlowDisksFeature says that a node uses package slowdisk. Without it, no disk is set aside.
	SlowDisksFeature = "klamm.slow.disks"
)

// IsTooOld reports whether a node that has registered with these features runs a release before releases.Oldest.
func IsTooOld(supported []FeatureRange) bool {
	for _, l := range releases.OldestLevels {
		if !slices.ContainsFunc(supported, func(f FeatureRange) bool { return f.Name == l.Feature && f.Max >= l.Level }) {
			return true
		}
	}
	return false
}

// FeaturesOf returns the features that a controller has registered with.
func FeaturesOf(c *wire.RegisterControllerRecord) (all []FeatureRange) {
	for _, f := range c.Features {
		all = append(all, FeatureRange{Name: f.Name, Min: f.MinSupportedVersion, Max: f.MaxSupportedVersion})
	}
	return all
}

// MissingLevels returns those of releases.OldestLevels that the cluster has not reached.
func (i *Image) MissingLevels() (missing []releases.Level) {
	for _, l := range releases.OldestLevels {
		if i.Feature(l.Feature) < l.Level {
			missing = append(missing, l)
		}
	}
	return missing
}
