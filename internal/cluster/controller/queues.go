package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// queueSetting returns one of a resource's configs that needs metadata.QueueFeature, as key=value, or "".
func queueSetting(values map[string]string) string {
	const ordering, strict = "klamm.share.ordering", "key_strict"
	if strings.TrimSpace(values[ordering]) == strict {
		return ordering + "=" + strict
	}
	if target := delay.Target(values); target != "" {
		return delay.KeyTarget + "=" + target
	}
	return ""
}

// checkQueueFeature refuses configs that a node of an older release would ignore.
func checkQueueFeature(img *metadata.Image, values map[string]string) error {
	if setting := queueSetting(values); setting != "" && img.Feature(metadata.QueueFeature) == 0 {
		return code.Errorf(code.InvalidConfig,
			"%s needs the feature level %s=1. Once all nodes run this release, run klamm cluster upgrade.",
			setting, metadata.QueueFeature)
	}
	return nil
}

// queuesNeeded returns what keeps metadata.QueueFeature from being lowered, or "".
func queuesNeeded(img *metadata.Image) string {
	for resource, values := range img.ConfigResources() {
		if setting := queueSetting(values); setting != "" {
			return fmt.Sprintf("%s has %s; change or delete that first", resource.Name, setting)
		}
	}
	return ""
}

// addQueueConfigs gives the topic of a job queue the configs that keep its jobs, and refuses other values for their keys.
// They are stored, so they also hold on a node of an older release and in a copy of the topic.
func addQueueConfigs(values map[string]string) error {
	if !queue.IsQueue(values) {
		return nil
	}
	if delay.Target(values) != "" {
		return code.Errorf(code.InvalidConfig, "A delay topic cannot be a queue; set %s on its target.", queue.KeyEnable)
	}

	needed := queue.KeepAll()
	for _, key := range slices.Sorted(maps.Keys(needed)) {
		if value, set := values[key]; set && strings.TrimSpace(value) != needed[key] {
			return code.Errorf(code.InvalidConfig,
				"A queue needs %s=%s, or it could lose unfinished jobs. It removes finished ones after %s.",
				key, needed[key], queue.KeyKeepFinished)
		}
	}

	maps.Copy(values, needed)
	return nil
}
