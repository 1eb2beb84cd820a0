package properties

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/services"
)

// serviceSettings returns the keys that are set for services. They have no declared types, so a value is shown only
// if its key is known to hold no secret.
func serviceSettings(cfg nodeconfig.Config) (rows []setting) {
	public := strings.Fields("listeners servers topic factor level mutability protocol mechanism " +
		"location type converter paths ms partitions")
	values := map[string]string{}
	for service, properties := range cfg.Services {
		for name, value := range properties {
			values[nodeconfig.ServicePrefix(service)+name] = value
		}
	}
	for name, value := range cfg.SharedServiceKeys {
		values[nodeconfig.SharedServicePrefix+name] = value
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

// explainable returns the names of all keys of a node and its services.
func explainable(set *config.Set) []string {
	all := names(set)
	for _, kind := range services.All() {
		for _, key := range kind.Keys() {
			if !strings.HasSuffix(key.Name, "*") {
				all = append(all, kind.Prefix()+key.Name)
			}
		}
	}
	return all
}

// serviceExplanations explains a key as a node's file has it, with the prefix of its service, or else as the files of services
// that run alone have it.
func serviceExplanations(name string) (all []explanation) {
	owner := nodeconfig.ServiceOf(name)
	for _, kind := range services.All() {
		short := name
		if owner == kind.Name {
			short = strings.TrimPrefix(name, kind.Prefix())
		} else if owner != "" {
			continue
		}

		// Without a prefix, a client property is not about services.
		if key, ok := kind.Key(short); ok && (owner != "" || key.Name != "*" && key.Name != "bootstrap.servers") {
			all = append(all, explainServiceKey(kind, key, name))
		}
	}
	return all
}

func explainServiceKey(kind services.Kind, key service.Key, name string) explanation {
	valueKind := cmp.Or(key.Kind, config.String)
	short := strings.TrimPrefix(name, kind.Prefix())
	e := explanation{
		Key:      name,
		Scope:    kind.Name,
		Doc:      key.Doc,
		Type:     valueKind.String(),
		Allowed:  cmp.Or(key.Allowed, typeText(valueKind)),
		Changes:  "with a restart: " + kind.Prefix() + short + " in server.properties, or " + short + " for klamm " + kind.Name + " serve",
		Since:    "Klamm " + cmp.Or(key.Since, kind.Since),
		NoEffect: key.NoEffect,
	}
	if key.Default != "" {
		e.Default = &key.Default
	}
	return e
}
