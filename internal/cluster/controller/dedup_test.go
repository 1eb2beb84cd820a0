package controller

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/wire"
)

func newDedupCluster(t *testing.T) *cluster {
	c := newCluster(t, 1)
	c.env.Keys = testKeys(t, append(dedup.ConfigKeys(),
		config.Key{Name: "message.timestamp.type", Scope: config.Topic, Kind: config.String, Default: "CreateTime", Doc: "d"},
		config.Key{Name: "retention.bytes", Scope: config.Topic, Kind: config.Long, Default: "-1", Doc: "d"},
	)...)
	c.register(1, 1, -1, true, "")
	c.heartbeat(1, false, false)
	return c
}

// createWith creates a topic with configs, each as key=value.
func (c *cluster) createWith(name string, configs ...string) error {
	topic := wire.CreateTopicsRequestCreatableTopic{Name: name, NumPartitions: 1, ReplicationFactor: 1}
	for _, pair := range configs {
		key, value, _ := strings.Cut(pair, "=")
		topic.Configs = append(topic.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: key, Value: &value})
	}
	return c.createAll(topic)
}

func (c *cluster) setTopicKey(name, key, value string) code.Error {
	a := c.ask(&wire.IncrementalAlterConfigsRequest{Resources: []wire.IncrementalAlterConfigsRequestAlterConfigsResource{{
		ResourceType: metadata.TopicResource, ResourceName: name,
		Configs: []wire.IncrementalAlterConfigsRequestAlterableConfig{{Name: key, Value: &value}},
	}}}).(*wire.IncrementalAlterConfigsResponse)
	return code.Error(a.Responses[0].ErrorCode)
}

func TestATopicWithAWindowRefusesWhatWouldLoseItsIDs(t *testing.T) {
	const window = dedup.KeyWindow + "=60000"
	c := newDedupCluster(t)
	c.must(c.createWith("once", window))
	if got := c.img.Config(metadata.TopicResource, "once")["message.timestamp.type"]; got != "LogAppendTime" {
		t.Errorf("the topic has the timestamp type %q", got)
	}

	for _, pair := range []string{
		"message.timestamp.type=CreateTime", "cleanup.policy=compact,delete", "retention.ms=59999", "retention.bytes=1000000",
		dedup.KeyWindow + "=604800001", // more than the default retention
	} {
		key, value, _ := strings.Cut(pair, "=")
		if got := c.setTopicKey("once", key, value); got != code.InvalidConfig {
			t.Errorf("setting %s gives %v", pair, got)
		}
		if err := c.createWith("other", window, pair); code.Of(err) != code.InvalidConfig {
			t.Errorf("a new topic with %s gives %v", pair, err)
		}
	}

	if err := c.growTo("once", 2); code.Of(err) != code.PolicyViolation {
		t.Errorf("more partitions give %v", err)
	}
	if got := c.setTopicKey("once", dedup.KeyWindow, "0"); got != code.None {
		t.Fatalf("turning the window off gives %v", got)
	}
	c.must(c.growTo("once", 2))
}

func TestTheKeysOfAWindowWaitForTheFeatureLevel(t *testing.T) {
	c := newDedupCluster(t)
	c.must(c.createWith("plain"))
	c.apply([]metadata.Record{&wire.FeatureLevelRecord{Name: releases.Feature, FeatureLevel: 0}})

	for _, key := range []string{dedup.KeyWindow, dedup.KeyMaxIDs} {
		if got := c.setTopicKey("plain", key, "1000"); got != code.InvalidConfig {
			t.Errorf("setting %s gives %v", key, got)
		}
		if err := c.createWith("other", key+"=1000"); code.Of(err) != code.InvalidConfig {
			t.Errorf("a new topic with %s gives %v", key, err)
		}
	}
}
