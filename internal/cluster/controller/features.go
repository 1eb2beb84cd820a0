package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The upgrade types of UpdateFeatures (KIP-778).
const (
	upgradeOnly     = 1
	safeDowngrade   = 2
	unsafeDowngrade = 3
)

// The levels of metadata.version at which records got fields that a cluster may have filled in.
const (
	versionOfDirectories = 17 // 3.7-IV2: replicas know their log directories (KIP-858)
	versionOfELR         = 23 // 4.0-IV1: eligible leader replicas (KIP-966)
	versionOfCordoned    = 30 // 4.3-IV0: log directories that take no new replicas (KIP-1066)
	versionOfRanges      = 32 // 4.4-IV1: ACLs whose host is a range of addresses
)

// Bootstrap returns the first records of a new cluster. They finalize all features at their newest levels.
func Bootstrap() (recs []metadata.Record) {
	recs = append(recs, &wire.FeatureLevelRecord{Name: metadata.VersionFeature, FeatureLevel: metadata.MaxVersion})
	for _, f := range metadata.SupportedFeatures() {
		if f.Name != metadata.VersionFeature {
			recs = append(recs, &wire.FeatureLevelRecord{Name: f.Name, FeatureLevel: f.Max})
		}
	}
	return recs
}

// CheckFeatures returns an error if a node is too old, or does not support what is finalized. kind is Broker or Controller.
func CheckFeatures(img *metadata.Image, kind string, id int32, supported []metadata.FeatureRange) error {
	if metadata.IsTooOld(supported) {
		return errTooOld(kind, id)
	}

	for name, level := range img.Features() {
		r := rangeOf(supported, name)
		if level >= r.Min && level <= r.Max {
			continue
		}
		what := "too old: install the release that the other nodes run"
		if level < r.Min {
			what = "too new: raise the level first, with the release that the other nodes run"
		}
		return code.Errorf(code.UnsupportedVersion, "%s %d supports %s %d to %d, and the cluster is at %d, so its release is %s.", kind, id, name, r.Min, r.Max, level, what)
	}
	return nil
}

// rangeOf returns the levels of a feature that a node supports. A feature that it does not know is off.
func rangeOf(supported []metadata.FeatureRange, name string) metadata.FeatureRange {
	if i := slices.IndexFunc(supported, func(f metadata.FeatureRange) bool { return f.Name == name }); i >= 0 {
		return supported[i]
	}
	return metadata.FeatureRange{Name: name}
}

// updateFeatures decides on an UpdateFeatures request of the given version (KIP-584). The response is a
// *wire.UpdateFeaturesResponse. A feature can be raised if all nodes support the new level, and lowered as long as the
// metadata has nothing that needs the higher one. If one update is refused, all are.
func updateFeatures(req *wire.UpdateFeaturesRequest, version int16) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.UpdateFeaturesResponse{Results: []wire.UpdateFeaturesResponseUpdatableFeatureResult{}}
		var recs []metadata.Record
		seen := map[string]bool{}
		for _, u := range req.FeatureUpdates {
			kind := u.UpgradeType
			if version == 0 {
				kind = upgradeOnly
				if u.AllowDowngrade {
					kind = safeDowngrade
				}
			}
			more, err := updateFeature(img, env, u.Feature, u.MaxVersionLevel, kind)
			if err == nil && seen[u.Feature] {
				err = code.Errorf(code.InvalidRequest, "Feature %s comes more than once; name each feature once.", u.Feature)
			}
			seen[u.Feature] = true
			if err != nil {
				resp.ErrorCode, resp.ErrorMessage = int16(code.Of(err)), code.Message(err)
				resp.Results = []wire.UpdateFeaturesResponseUpdatableFeatureResult{}
				return nil, resp, nil
			}
			recs = append(recs, more...)
			resp.Results = append(resp.Results, wire.UpdateFeaturesResponseUpdatableFeatureResult{Feature: u.Feature})
		}
		if req.ValidateOnly {
			recs = nil
		}
		return recs, resp, nil
	}
}

func updateFeature(img *metadata.Image, env *Env, name string, level int16, kind int8) ([]metadata.Record, error) {
	refuse := func(format string, args ...any) ([]metadata.Record, error) {
		return nil, code.Errorf(code.InvalidUpdateVersion, "Invalid update version %d for feature %s: %s.", level, name, fmt.Sprintf(format, args...))
	}
	current := img.Feature(name)
	supported := metadata.SupportedFeatures()
	i := slices.IndexFunc(supported, func(f metadata.FeatureRange) bool { return f.Name == name })
	if i < 0 {
		var names []string
		for _, f := range supported {
			names = append(names, f.Name)
		}
		return refuse("this controller does not support this feature; it supports %s", strings.Join(names, ", "))
	}
	switch f := supported[i]; {
	case kind < upgradeOnly || kind > unsafeDowngrade:
		return nil, code.Errorf(code.InvalidUpdateVersion, "Invalid upgrade type %d for feature %s; upgrade is 1, safe downgrade 2, unsafe downgrade 3.", kind, name)
	case level < f.Min || level > f.Max:
		return refuse("this controller supports versions %d to %d", f.Min, f.Max)
	case level == current:
		return nil, nil
	case level < current && kind == upgradeOnly:
		return refuse("it is at %d, and the upgrade type allows no downgrade", current)
	case level < current:
		if why := needed(img, name, level); why != "" {
			return refuse("it is at %d, which is needed: %s", current, why)
		}
	}
	for _, b := range img.Brokers() {
		if r := rangeOf(b.Features, name); level < r.Min || level > r.Max {
			return refuse("broker %d supports versions %d to %d; install the same release on all nodes first", b.ID, r.Min, r.Max)
		}
	}
	for _, c := range img.Controllers() {
		if r := rangeOf(metadata.FeaturesOf(c), name); level < r.Min || level > r.Max {
			return refuse("controller %d supports versions %d to %d; install the same release on all nodes first", c.ControllerId, r.Min, r.Max)
		}
	}
	recs := []metadata.Record{&wire.FeatureLevelRecord{Name: name, FeatureLevel: level}}
	if name == metadata.ELRFeature && level == 0 {
		recs = append(recs, &wire.ClearElrRecord{})
		if !env.choseMinISR(img) { // which tells the next controller that the feature was turned off on purpose
			value := env.Keys.String(config.Broker, minInsyncReplicas, env.layers(img, nil))
			recs = append(recs, &wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: minInsyncReplicas, Value: &value})
		}
	}
	return recs, nil
}

// needed returns what in the metadata cannot be expressed at a lower level of a feature, or "".
func needed(img *metadata.Image, name string, level int16) string {
	switch {
	case name == metadata.KRaftFeature:
		return "the voters are known by their directories"
	case strings.HasPrefix(name, "klamm."):
		return "the cluster may have stored what earlier releases cannot read, so it cannot go back to them"
	case name != metadata.VersionFeature:
		return ""
	}
	if level < versionOfELR && img.Feature(metadata.ELRFeature) > 0 {
		return metadata.ELRFeature + " is on; lower it to 0 first"
	}
	for _, b := range img.Brokers() {
		if level < versionOfCordoned && len(b.Cordoned) > 0 {
			return fmt.Sprintf("broker %d has cordoned log directories; open them first", b.ID)
		}
	}
	for a := range img.ACLs() {
		if level < versionOfRanges && strings.Contains(a.Host, "/") {
			return fmt.Sprintf("an ACL of %s has the range %s as its host; delete it first", a.Principal, a.Host)
		}
	}
	if level < versionOfDirectories && img.NumPartitions() > 0 {
		return "partitions know their log directories"
	}
	return ""
}
