package controller

import (
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func TestWiderLimitsAreOnlyForQueues(t *testing.T) {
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

	c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{
		{Name: "jobs", NumPartitions: 1, ReplicationFactor: 1},
	}})
	c.apply([]metadata.Record{
		&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: "jobs", Name: queue.KeyEnable, Value: new("true")},
	})

	set("plain", attempts, "25", code.InvalidConfig)
	set("jobs", attempts, "1001", code.InvalidConfig)
	set("jobs", attempts, "25", code.None)
}
