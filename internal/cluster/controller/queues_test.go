package controller

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestAStrictOrderAndNodesThatWouldIgnoreItExcludeEachOther(t *testing.T) {
	c := newCluster(t, 1)
	order := func(value string, want code.Error) {
		t.Helper()
		a := c.ask(&wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{{
			ResourceType: metadata.GroupResource, ResourceName: "g",
			Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: "klamm.share.ordering", Value: &value}},
		}}}).(*wire.IncrementalAlterConfigsResponse)
		if got := code.Error(a.Responses[0].ErrorCode); got != want {
			t.Errorf("the order %s gives %v, want %v", value, got, want)
		}
	}
	lower := func(want code.Error) {
		t.Helper()
		a := c.ask(&wire.UpdateFeaturesRequest{FeatureUpdates: []wire.UpdateFeaturesRequestFeatureUpdateKey{{
			Feature: metadata.QueueFeature, UpgradeType: safeDowngrade,
		}}}).(*wire.UpdateFeaturesResponse)
		if got := code.Error(a.ErrorCode); got != want {
			t.Errorf("lowering the level gives %v, want %v", got, want)
		}
	}

	order("key_strict", code.None)
	lower(code.InvalidUpdateVersion)
	order("key", code.None)
	lower(code.None)
	order("key_strict", code.InvalidConfig)
}
