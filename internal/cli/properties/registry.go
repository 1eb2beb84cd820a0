package properties

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/config"
)

// registrySettings returns the keys that are set for the schema registry. They have no declared types, so a value is shown only
// if its key is known to hold no secret.
func registrySettings(cfg nodeconfig.Config) (rows []setting) {
	public := []string{"listeners", "servers", "topic", "factor", "level", "mutability", "protocol", "mechanism", "location", "type"}
	values := cfg.Services[nodeconfig.Registry]
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, value := nodeconfig.ServicePrefix(nodeconfig.Registry)+name, values[name]
		if !slices.Contains(public, name[strings.LastIndexByte(name, '.')+1:]) || strings.Contains(value, "@") {
			value = "(hidden)"
		}
		rows = append(rows, setting{Key: key, Value: &value, Source: cmp.Or(cfg.Origins[key], "set"), Kind: config.String.String()})
	}
	return rows
}
