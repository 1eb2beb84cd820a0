package nodeconfig

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/config"
)

const (
	// KeyServices lists the services that run in the node's process.
	KeyServices = "klamm.services"
	// Registry is the name of the schema registry in KeyServices.
	Registry = "registry"
)

// ServicePrefix returns the prefix that the keys of a service have in a node's configuration.
func ServicePrefix(service string) string { return "klamm." + service + "." }

func servicesKey() config.Key {
	return config.Key{
		Name: KeyServices, Scope: config.Broker, Kind: config.List, Default: "", Check: config.ListOf(Registry),
		Doc: "The services that run beside this node: registry, for the schema registry. Its keys have the prefix klamm.registry.",
	}
}

// isServiceKey reports whether a key belongs to a service, which checks it by itself.
func isServiceKey(key string) bool { return strings.HasPrefix(key, ServicePrefix(Registry)) }

// services removes the keys of services from the values, and returns them for Config.Services.
func (r *reader) services() map[string]map[string]string {
	enabled := slices.Contains(config.SplitList(r.value(KeyServices)), Registry)
	properties := map[string]string{}
	for _, p := range r.sorted() {
		if !isServiceKey(p.key) {
			continue
		}
		if !enabled {
			r.warn("%s%s has no effect without %s=%s", r.place(p), p.key, KeyServices, Registry)
		}
		properties[strings.TrimPrefix(p.key, ServicePrefix(Registry))] = p.value
		delete(r.values, p.key)
	}
	if !enabled {
		return nil
	}
	return map[string]map[string]string{Registry: properties}
}
