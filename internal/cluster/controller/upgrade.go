package controller

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// raiseOldLevels returns the records that raise the cluster to releases.OldestLevels, on which the controller and the brokers
// rely. All supported nodes know these levels, so the cluster can still go back to releases.Oldest.
//
// Two of the levels start work that nobody has asked for: the balancer would move partitions, and the first restore point
// would upload all topics, including connectors' secrets. So the same transaction turns both off by their keys.
func raiseOldLevels(img *metadata.Image) (recs []metadata.Record) {
	set := func(key, value string) {
		recs = append(recs, &wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: key, Value: &value})
	}
	if img.Feature(releases.BalancerFeature) == 0 {
		set(balancing.KeyEnable, "false")
	}
	if img.Feature(releases.BackupFeature) == 0 {
		set(points.KeyScope, points.ScopeNone)
	}

	for _, l := range img.MissingLevels() {
		recs = append(recs, &wire.FeatureLevelRecord{Name: l.Feature, FeatureLevel: l.Level})
	}
	return recs
}

// CheckPeers returns an error if a node that runs has a release before releases.Oldest. Such a controller accepts any newer
// node, which therefore has to refuse by itself. img must have the caller's own registration, and active is the id of the
// active controller.
func CheckPeers(img *metadata.Image, active int32) error {
	// A controller of this release raises the levels before it registers anybody. Old registrations are then left from before
	// all nodes were stopped, and their nodes are refused if they return.
	if len(img.MissingLevels()) == 0 {
		return nil
	}

	for _, c := range img.Controllers() {
		if c.ControllerId == active && metadata.IsTooOld(metadata.FeaturesOf(c)) {
			return errTooOld("Controller", c.ControllerId)
		}
	}
	for _, b := range img.Brokers() {
		if !b.Fenced && metadata.IsTooOld(b.Features) {
			return errTooOld("Broker", b.ID)
		}
	}
	return nil
}

func errTooOld(kind string, id int32) error {
	return code.Errorf(code.UnsupportedVersion, "%s %d runs a release before %s, which cannot be in a cluster with this one; %s.",
		kind, id, releases.Oldest, releases.Remedy)
}
