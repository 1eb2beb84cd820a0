package controller

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// checkMirrorTopic checks the configs of any topic that concern mirrors.
func checkMirrorTopic(name string, values map[string]string) error {
	if !isGrowing(name) {
		return nil
	}

	for _, key := range slices.Sorted(maps.Keys(values)) {
		if mirroring.IsKey(key) {
			return code.Errorf(code.InvalidConfig, "The internal topic '%s' cannot be a mirror; leave %s out.", name, key)
		}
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
