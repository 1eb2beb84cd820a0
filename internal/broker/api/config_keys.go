package api

import (
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// ConfigKeys returns the configuration keys of this package.
func ConfigKeys() []config.Key {
	return slices.Concat(configKeysOfFetch(), configKeysOfQuotas(), configKeysOfSchemas(), configKeysOfShareSessions(),
		configKeysOfTopics(), delay.ConfigKeys(), mirroring.ConfigKeys())
}
