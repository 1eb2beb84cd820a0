package mirrors

import (
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/protocol/copying"
)

// KeyTopicConfig begins the keys that replace a setting of the copies. It is followed by the setting's key, and for a single
// topic by @ and its name.
const KeyTopicConfig = "klamm.topic.config."

// Overrides returns the settings that the copy of a topic gets whatever its original has. An empty value stands for the default
// of the mirror's cluster.
func (d *Definition) Overrides(topic string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, d.overrides[""])
	maps.Copy(all, d.overrides[topic])
	return all
}

// OverridesAny reports whether some topic has an override for a setting.
func (d *Definition) OverridesAny(setting string) bool {
	for _, settings := range d.overrides {
		if settings[setting] != "" {
			return true
		}
	}
	return false
}

func (d *Definition) setOverride(key, value string) error {
	setting, topic, hasTopic := strings.Cut(strings.TrimPrefix(key, KeyTopicConfig), "@")
	if setting == "" || hasTopic && topic == "" {
		return invalidKey(key, "it lacks the setting or the topic",
			"write "+KeyTopicConfig+"retention.ms for all topics, or "+KeyTopicConfig+"retention.ms@orders for one")
	}

	if copying.Clone.Drops(setting) {
		return invalidKey(key, "the cluster sets "+setting+" itself", "remove the key")
	}

	if d.overrides[topic] == nil {
		d.overrides[topic] = map[string]string{}
	}
	d.overrides[topic][setting] = strings.TrimSpace(value)
	return nil
}
