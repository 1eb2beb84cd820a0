package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// mirrorKey returns the first of a topic's keys that needs more than a level of mirroring.Feature, or "".
func mirrorKey(values map[string]string, level int16) string {
	keys := slices.Sorted(maps.Keys(values))
	if i := slices.IndexFunc(keys, func(key string) bool { return mirroring.LevelOf(key) > level }); i >= 0 {
		return keys[i]
	}
	return ""
}

// checkMirrorTopic checks the configs of any topic that concern mirrors.
func checkMirrorTopic(img *metadata.Image, name string, values map[string]string) error {
	if key := mirrorKey(values, 0); key != "" && isGrowing(name) {
		return code.Errorf(code.InvalidConfig, "The internal topic '%s' cannot be a mirror; leave %s out.", name, key)
	}

	if key := mirrorKey(values, img.Feature(mirroring.Feature)); key != "" {
		return code.Errorf(code.InvalidConfig,
			"%s needs the feature level %s=%d. Once all nodes run this release, run klamm cluster upgrade.",
			key, mirroring.Feature, mirroring.LevelOf(key))
	}
	return nil
}

// restoredConfigs returns the configs of a deleted topic that is restored under a name. A mirror knows its topics by their
// names, so under another one nobody would write to the topic, or promote it.
func restoredConfigs(old *metadata.DeletedTopic, name string) map[string]string {
	if name == old.Name {
		return old.Configs
	}
	return copying.Renamed.Apply(old.Configs)
}

// mirrorsNeeded returns what keeps mirroring.Feature from being lowered, or "". Counterparts do not: other clusters delete
// theirs once they see the lower level.
func mirrorsNeeded(img *metadata.Image, level int16) string {
	if img.Backup().Failover != nil {
		return "the cluster has taken over as a standby, and older releases would hide that from its clients"
	}

	for resource, values := range img.ConfigResources() {
		if key := mirrorKey(values, level); key != "" && resource.Type == metadata.TopicResource {
			return fmt.Sprintf("topic %s has %s; promote it if it is a mirror, and remove that key", resource.Name, key)
		}
	}
	for d := range img.DeletedTopics() {
		if key := mirrorKey(d.Configs, level); key != "" {
			return fmt.Sprintf("the deleted topic %s has %s, and can be restored; delete it for good", d.Name, key)
		}
	}
	return truncationsNeeded(img)
}
