package nodeconfig

import (
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// KeyServices lists the services that run in the node's process.
const KeyServices = "klamm.services"

// SharedServicePrefix comes before the TLS and login settings of all services beside a node.
const SharedServicePrefix = KeyServices + "."

// ServiceNames returns what KeyServices may list. The table in package services has a row for each, but a node must not link that.
func ServiceNames() []string {
	return []string{"registry", "connect", "sql", "scheduler", "mirror", "console", "rest"}
}

// ServicePrefix returns the prefix that the keys of a service have in a node's configuration.
func ServicePrefix(service string) string { return "klamm." + service + "." }

func servicesKey() config.Key {
	return config.Key{
		Name: KeyServices, Scope: config.Broker, Kind: config.List, Default: "", Check: config.ListOf(ServiceNames()...),
		Since: "0.4",
		Doc: "The services that run beside this node. The keys of each begin with klamm. and its name, " +
			"as in klamm.connect.listeners. TLS and login settings for all of them begin with klamm.services., " +
			"as in klamm.services.sasl.mechanism.",
	}
}

// ServiceOf returns the service that a key belongs to, or "". A service checks its keys by itself.
func ServiceOf(key string) string {
	for _, service := range ServiceNames() {
		if strings.HasPrefix(key, ServicePrefix(service)) {
			return service
		}
	}
	return ""
}

// PlacedKey is a key with the place where it is set.
type PlacedKey struct {
	Name string
	// Place is the beginning of a message, such as "server.properties:7: ".
	Place string
}

// intendedServiceKey returns the key of a service that was probably meant by an unknown key, or "".
func (r *reader) intendedServiceKey(key string) string {
	if r.source.IntendedServiceKey == nil {
		return ""
	}
	return r.source.IntendedServiceKey(key)
}

// services removes the keys of services from the values, and returns them for Config.Services and Config.ServiceKeys.
func (r *reader) services() (services map[string]map[string]string, keys []PlacedKey) {
	for _, service := range config.SplitList(r.value(KeyServices)) {
		if services == nil {
			services = map[string]map[string]string{}
		}
		services[service] = map[string]string{}
	}
	for _, p := range r.sorted() {
		service := ServiceOf(p.key)
		if service == "" {
			continue
		}
		if properties, enabled := services[service]; enabled {
			properties[strings.TrimPrefix(p.key, ServicePrefix(service))] = p.value
		} else {
			r.warn("%s%s has no effect without %s=%s", r.place(p), p.key, KeyServices, service)
		}
		keys = append(keys, PlacedKey{Name: p.key, Place: r.place(p)})
		delete(r.values, p.key)
	}
	return services, keys
}

// sharedServiceKeys removes the keys for all services from the values, and returns them for Config.SharedServiceKeys.
func (r *reader) sharedServiceKeys() (shared map[string]string) {
	for key, p := range r.values {
		name, ok := strings.CutPrefix(key, SharedServicePrefix)
		if !ok {
			continue
		}

		if shared == nil {
			shared = map[string]string{}
		}
		shared[name] = p.value
		delete(r.values, key)
	}
	return shared
}
