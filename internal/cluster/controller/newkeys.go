package controller

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/releases"
)

// checkKeysAreReleased refuses the topic keys of this release while the cluster may have brokers that would ignore them.
func checkKeysAreReleased(img *metadata.Image, env *Env, values map[string]string) error {
	if img.Feature(releases.Feature) >= releases.Level08 {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(values)) {
		if key, ok := env.Keys.Lookup(config.Topic, name); ok && key.Since == "0.8" {
			return code.Errorf(code.InvalidConfig, "%s needs %s=%d. Upgrade all nodes, and then run klamm cluster upgrade.",
				name, releases.Feature, releases.Level08)
		}
	}

	return nil
}
