package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
)

// queueSetting returns the config of a resource that needs the highest level of metadata.QueueFeature, as key=value, and
// that level. It is 0 if none needs the feature.
func queueSetting(values map[string]string) (setting string, level int16) {
	const ordering, strict = "klamm.share.ordering", "key_strict"

	switch target := delay.Target(values); {
	case queue.IsPaused(values):
		return queue.KeyPaused + "=true", queue.LeaseLevel
	case queue.AsksForLeases(values):
		return queue.KeyMaxRun + "=" + values[queue.KeyMaxRun], queue.LeaseLevel
	case strings.TrimSpace(values[ordering]) == strict:
		return ordering + "=" + strict, 1
	case target != "":
		return delay.KeyTarget + "=" + target, 1
	}

	return "", 0
}

// checkQueueFeature refuses configs that a node of an older release would ignore.
func checkQueueFeature(img *metadata.Image, values map[string]string) error {
	setting, level := queueSetting(values)
	return checkQueueLevel(img, setting, level)
}

func checkQueueLevel(img *metadata.Image, setting string, level int16) error {
	if img.Feature(metadata.QueueFeature) < level {
		return code.Errorf(code.InvalidConfig,
			"%s needs the feature level %s=%d. Once all nodes run this release, run klamm cluster upgrade.",
			setting, metadata.QueueFeature, level)
	}
	return nil
}

// checkGroupLimits returns an error if one of a group's numbers is outside the limits that the brokers set. A queue has wider
// ones. A group with queue.KeyMaxRun counts as a queue, so that a copy can be configured before its topic exists.
func checkGroupLimits(img *metadata.Image, env *Env, group string, values map[string]string) error {
	layers := env.layers(img, nil)
	widens := isQueue(img, group) || queue.AsksForLeases(values)

	for _, key := range slices.Sorted(maps.Keys(values)) {
		n, err := strconv.ParseInt(values[key], 10, 64)
		if err != nil {
			continue
		}

		lowest, highest := env.Keys.Limits(key, layers)
		err = checkRange(key, n, lowest, highest)
		if err != nil && widens {
			lowest, highest = queue.Widen(key, lowest, highest)
			err = cmp.Or(checkRange(key, n, lowest, highest), checkQueueLevel(img, key+"="+values[key], queue.LeaseLevel))
		}
		if err != nil {
			return err
		}
	}

	return nil
}

func isQueue(img *metadata.Image, name string) bool {
	return queue.IsQueue(img.Config(metadata.TopicResource, name))
}

// widerSetting returns a group's config that only the wider limits of queues allow, as key=value, or "". Without them the
// brokers would obey their own limit, and a job could be dead after fewer attempts than its queue has.
func widerSetting(img *metadata.Image, env *Env, values map[string]string) string {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		n, _ := strconv.ParseInt(values[key], 10, 64)
		lowest, highest := env.Keys.Limits(key, env.layers(img, nil))
		if _, widest := queue.Widen(key, lowest, highest); n > highest.Value && n <= widest.Value {
			return key + "=" + values[key]
		}
	}

	return ""
}

// queuesNeeded returns what keeps metadata.QueueFeature from being lowered to a level, or "".
func queuesNeeded(img *metadata.Image, env *Env, level int16) string {
	for resource, values := range img.ConfigResources() {
		setting, needed := queueSetting(values)
		if needed <= level && resource.Type == metadata.GroupResource && isQueue(img, resource.Name) {
			setting, needed = widerSetting(img, env, values), queue.LeaseLevel
		}
		if setting != "" && needed > level {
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
