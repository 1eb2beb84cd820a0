package controller

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
)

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
		if widens {
			lowest, highest = queue.Widen(key, lowest, highest)
		}
		if err := checkRange(key, n, lowest, highest); err != nil {
			return err
		}
	}

	return nil
}

func isQueue(img *metadata.Image, name string) bool {
	return queue.IsQueue(img.Config(metadata.TopicResource, name))
}

// addQueueConfigs gives the topic of a job queue the configs that keep its jobs, and refuses other values for their keys.
// They are stored, so they also hold in a copy of the topic.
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
