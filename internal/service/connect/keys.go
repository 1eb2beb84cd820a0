package connect

import (
	"slices"
	"strings"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// Keys explains the keys that ParseOptions reads.
func Keys() []service.Key {
	var keys []service.Key
	for _, group := range spec.WorkerKeyGroups() {
		for _, k := range group.Keys {
			key := explain(k)
			key.Since = group.Since
			keys = append(keys, key)
		}
	}

	for _, kind := range []string{"producer", "consumer", "admin"} {
		keys = append(keys, service.Key{
			Name:     kind + ".*",
			Includes: client.KnownProperty,
			Doc:      "A client property for the " + kind + " clients of all connectors.",
		})
	}

	return slices.Concat(
		keys,
		service.ClientKeys("", client.KnownProperty),
		service.KeysWithoutEffect(spec.WorkerKeysWithoutEffect, "this worker loads no classes, and sends no requests to other workers"),
	)
}

func explain(k sdk.Key) service.Key {
	kinds := map[sdk.KeyType]config.Kind{sdk.KeyInt: config.Int, sdk.KeyBoolean: config.Boolean, sdk.KeyList: config.List}
	key := service.Key{Name: k.Name, Kind: kinds[k.Type], Default: k.Default, Allowed: strings.Join(k.Values, ", "), Doc: k.Doc}
	if k.Unsupported != "" {
		key.Allowed = "nothing"
	}
	return key
}
