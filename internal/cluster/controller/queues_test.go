package controller

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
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

func TestLeasesPausesAndWiderLimitsAreForQueuesAtTheirLevel(t *testing.T) {
	const attempts = "share.delivery.count.limit"
	c := newCluster(t, 1)
	c.env.Keys = testKeys(t, append(queue.ConfigKeys(),
		config.Key{Name: attempts, Scope: config.Group, Kind: config.Int, Default: "5", Doc: "d"},
		config.Key{Name: "group.share.max.delivery.count.limit", Scope: config.Broker, Kind: config.Int, Default: "10", Doc: "d"},
	)...)

	set := func(group, key, value string, want code.Error) {
		t.Helper()
		a := c.ask(&wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{{
			ResourceType: metadata.GroupResource, ResourceName: group,
			Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: key, Value: &value}},
		}}}).(*wire.IncrementalAlterConfigsResponse)
		if got := code.Error(a.Responses[0].ErrorCode); got != want {
			t.Errorf("%s=%s for %s gives %v, want %v", key, value, group, got, want)
		}
	}
	lower := func(want code.Error) {
		t.Helper()
		a := c.ask(&wire.UpdateFeaturesRequest{FeatureUpdates: []wire.UpdateFeaturesRequestFeatureUpdateKey{{
			Feature: metadata.QueueFeature, MaxVersionLevel: 1, UpgradeType: safeDowngrade,
		}}}).(*wire.UpdateFeaturesResponse)
		if got := code.Error(a.ErrorCode); got != want {
			t.Errorf("lowering the level gives %v, want %v", got, want)
		}
	}

	c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{
		{Name: "jobs", NumPartitions: 1, ReplicationFactor: 1},
	}})
	c.apply([]metadata.Record{
		&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: "jobs", Name: queue.KeyEnable, Value: new("true")},
	})

	set("plain", attempts, "25", code.InvalidConfig)
	set("jobs", attempts, "1001", code.InvalidConfig)
	set("jobs", attempts, "25", code.None)
	lower(code.InvalidUpdateVersion)
	set("jobs", attempts, "5", code.None)

	set("jobs", queue.KeyMaxRun, "60000", code.None)
	lower(code.InvalidUpdateVersion)
	set("jobs", queue.KeyMaxRun, "0", code.None)
	set("jobs", queue.KeyPaused, "true", code.None)
	lower(code.InvalidUpdateVersion)
	set("jobs", queue.KeyPaused, "false", code.None)
	lower(code.None)

	set("jobs", queue.KeyMaxRun, "60000", code.InvalidConfig)
	set("jobs", queue.KeyPaused, "true", code.InvalidConfig)
	set("jobs", attempts, "25", code.InvalidConfig)
}
