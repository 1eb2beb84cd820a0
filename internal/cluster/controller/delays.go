package controller

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// prepareDelayTopic checks a new topic if it is a delay topic, and completes its configs. It returns the request with the number
// of partitions that the topic needs.
func prepareDelayTopic(img *metadata.Image, t *wire.CreateTopicsRequestCreatableTopic,
	values map[string]string) (*wire.CreateTopicsRequestCreatableTopic, error) {
	name := delay.Target(values)
	if name == "" {
		return t, nil
	}

	target := img.Topic(name)
	targetConfigs := img.Config(metadata.TopicResource, name)
	switch {
	case target == nil:
		return nil, code.Errorf(code.InvalidConfig, "%s=%s: that topic does not exist; create it first.", delay.KeyTarget, name)
	case strings.HasPrefix(name, "__") || strings.HasPrefix(t.Name, "__"):
		return nil, code.Errorf(code.InvalidConfig,
			"%s=%s: names that begin with __ belong to internal topics; choose another one.",
			delay.KeyTarget, name)
	case delay.Target(targetConfigs) != "":
		return nil, code.Errorf(code.InvalidConfig, "%s=%s: that is a delay topic too; name its target, %s.",
			delay.KeyTarget, name, delay.Target(targetConfigs))
	}

	const maxBytes = "max.message.bytes"
	if limit, set := targetConfigs[maxBytes]; set && values[maxBytes] == "" {
		values[maxBytes] = limit
	}
	if err := addDelayConfigs(values); err != nil {
		return nil, err
	}

	sized := *t
	partitions := int32(len(target.Partitions))
	if len(t.Assignments) == 0 && t.NumPartitions == -1 {
		sized.NumPartitions = partitions
	}
	if max(sized.NumPartitions, int32(len(t.Assignments))) != partitions {
		return nil, code.Errorf(code.InvalidPartitions,
			"Topic '%s' needs as many partitions as its target '%s', which has %d; leave the number out.",
			t.Name, name, partitions)
	}

	return &sized, nil
}

// alterDelayTopic checks a change of any topic's configs, and restores those that a delay topic needs.
func alterDelayTopic(name string, old, next map[string]string) error {
	switch target := delay.Target(old); {
	case target == "" && delay.Target(next) == "":
		return nil
	case target == "":
		return code.Errorf(code.InvalidConfig,
			"Topic '%s' exists, and only a new topic can get %s; create a topic with that key.",
			name, delay.KeyTarget)
	case target != delay.Target(next):
		return code.Errorf(code.InvalidConfig,
			"The pending records of '%s' are meant for '%s', so %s cannot change; create another delay topic.",
			name, target, delay.KeyTarget)
	}

	return addDelayConfigs(next)
}

// addDelayConfigs adds delay.NeededConfigs to values, and refuses other values for their keys.
func addDelayConfigs(values map[string]string) error {
	needed := delay.NeededConfigs()
	for _, key := range slices.Sorted(maps.Keys(needed)) {
		if value, set := values[key]; set && strings.TrimSpace(value) != needed[key] {
			return code.Errorf(code.InvalidConfig,
				"A delay topic needs %s=%s, or it could lose records or deliver them early; leave %[1]s out.",
				key, needed[key])
		}
	}

	maps.Copy(values, needed)
	return nil
}

// checkDelayPartitions refuses to give a delay topic partitions that its target lacks. grown has the topics that get
// partitions in the same step.
func checkDelayPartitions(img *metadata.Image, name string, partitions int, grown map[string]int) error {
	target := img.Topic(delay.Target(img.Config(metadata.TopicResource, name)))
	if target != nil && partitions > max(len(target.Partitions), grown[target.Name]) {
		return code.Errorf(code.InvalidPartitions,
			"Topic '%s' cannot have more partitions than its target '%s', which has %d; add them there first.",
			name, target.Name, len(target.Partitions))
	}

	return nil
}

// checkDelayRestoration refuses to restore a delay topic where its records would be delivered twice, or never.
func checkDelayRestoration(img *metadata.Image, old *metadata.DeletedTopic, name string) error {
	if delay.Target(old.Configs) != "" && name != old.Name {
		return code.Errorf(code.InvalidRequest,
			"'%s' is a delay topic, and the scheduler knows it by its name; restore it under that name.", old.Name)
	}

	return nil
}
