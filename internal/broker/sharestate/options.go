package sharestate

import (
	"strconv"

	"github.com/klamm/klamm/internal/foundation/config"
)

const keyUpdates = "share.coordinator.snapshot.update.records.per.snapshot"

// OptionsFrom returns the options for a broker's configuration. get returns the effective value of a key.
func OptionsFrom(get func(name string) string) Options {
	n, _ := strconv.Atoi(get(keyUpdates)) // checked when it was set
	return Options{Updates: n}
}

// ConfigKeys returns the configuration keys of the state of share groups. Those of its topic are in package coordinator.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: keyUpdates, Scope: config.Broker, Kind: config.Int, Default: "500", Check: config.Range(0, 500),
			Doc: "How many changes of a share group's state in a partition are written before its whole state is."},
	}
}
