package properties

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/config"
)

// serviceSettings returns the keys that are set for services. They have no declared types, so a value is shown only
// if its key is known to hold no secret.
func serviceSettings(cfg nodeconfig.Config) (rows []setting) {
	public := strings.Fields("listeners servers topic factor level mutability protocol mechanism location type converter paths ms partitions")
	values := map[string]string{}
	for service, properties := range cfg.Services {
		for name, value := range properties {
			values[nodeconfig.ServicePrefix(service)+name] = value
		}
	}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		value := values[key]
		if !slices.Contains(public, key[strings.LastIndexByte(key, '.')+1:]) || strings.Contains(value, "@") {
			value = "(hidden)"
		}
		rows = append(rows, setting{Key: key, Value: &value, Source: cmp.Or(cfg.Origins[key], "set"), Kind: config.String.String()})
	}
	return rows
}
