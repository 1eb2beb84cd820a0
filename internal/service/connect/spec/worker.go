// Package spec reads the configurations of a worker and of its connectors. It finds a connector's class, resolves references to
// config providers, checks all keys, and keeps secrets out of what users see.
package spec

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Worker is the configuration of a worker, and what it lends to its connectors.
type Worker struct {
	// Config holds the worker's keys.
	Config connect.Config
	// Warnings are about keys that were ignored.
	Warnings []string
	// Client holds the client properties of the worker's own connection. Connectors inherit them.
	Client map[string]string
	// Secret resolves passwords in Client that refer to something else. It may be nil.
	Secret func(string) (string, error)
	// Connectors are the connectors that the binary includes.
	Connectors []connect.Connector
	// Trusted are the configurations of connectors that the worker's own user has given it. They may use any path
	// outside the data of nodes.
	Trusted []map[string]string

	// Reserved is out of reach for connectors.
	secrets.Reserved

	// Given holds the worker's keys without their defaults.
	Given map[string]string
	// Environ is the worker's environment, as NAME=value.
	Environ []string
	// BesideNode says that the environment is a node's.
	BesideNode bool
	// DevWarehouse is the directory that klamm dev has set aside for tables, or "". It may be in the node's data.
	DevWarehouse string

	installed installations
}

// clientKinds are the prefixes of the client properties for connectors.
var clientKinds = []string{"producer", "consumer", "admin"}

// ParseWorker reads properties with the names of Java's worker file. Errors put prefix before a key. environ is for the config
// providers, as NAME=value.
func ParseWorker(values map[string]string, prefix string, environ []string) (*Worker, error) {
	definition := workerDefinition()
	config, err := definition.Parse(values)
	w := &Worker{Config: config, Client: map[string]string{}, Given: maps.Clone(values), Environ: environ}
	w.ReserveOwn(config.Prefixed(""), environ)
	w.Reserve(config.String("offset.storage.file.filename"))
	w.reservePlugins()
	problems := KeyErrors(err)

	// Unlike Keys.Parse, a worker leaves the spaces around a client property, and removes secrets from its errors.
	keys := workerKeys(w.Client)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key, ok := keys.Reading(name)
		if !ok {
			w.Warnings = append(w.Warnings, unknownKey(prefix, name, definition.Keys))
		}
		if key.Set == nil {
			continue
		}

		if err := key.Set(name, values[name]); err != nil {
			problems = append(problems, &connect.KeyError{Key: name, Reason: err.Error()})
		}
	}

	for key, err := range w.providers().Unusable {
		problems = append(problems, &connect.KeyError{Key: key, Reason: err.Error()})
	}
	problems = slices.DeleteFunc(problems, w.leftToJava)
	if len(problems) == 0 {
		problems = slices.DeleteFunc((&Connector{Worker: w}).setConverters(connect.Config{}, config), w.leftToJava)
	}

	scrubber := secrets.NewScrubber(w.secrets())
	var errs []error
	for _, p := range problems {
		w.suggestSet(nil, p)
		errs = append(errs, fmt.Errorf("%s%w", prefix, &connect.KeyError{Key: p.Key, Reason: scrubber.Scrub(p.Reason)}))
	}
	return w, errors.Join(errs...)
}

// Find returns the connector that a value of connector.class names.
func (w *Worker) Find(class string) (connect.Connector, error) {
	var found []connect.Connector
	var names []string
	for _, c := range w.Connectors {
		full := c.Definition().Class
		if full == class {
			return c, nil
		}
		if Names(class, full) {
			found = append(found, c)
		}
		names = append(names, full)
	}
	if len(found) == 1 {
		return found[0], nil
	}
	slices.Sort(names)
	if class == "" {
		return nil, fmt.Errorf("a value is required; this worker has %s", strings.Join(names, ", "))
	}
	return nil, fmt.Errorf("%q does not name exactly one connector; this worker has %s", class, strings.Join(names, ", "))
}

// Names reports whether name is class, or class without its package and perhaps its suffix.
func Names(name, class string) bool {
	// The short names of this one mean Confluent's connector.
	if class == "io.debezium.connector.jdbc.JdbcSinkConnector" {
		return name == class
	}

	simple := class[strings.LastIndexByte(class, '.')+1:]
	return name == class || name == simple || name+"Connector" == simple || name+"Converter" == simple
}

// ExactlyOnce reports whether sources may commit their offsets in transactions.
func (w *Worker) ExactlyOnce() bool {
	return w.Config.String("exactly.once.source.support") == "enabled" && w.Config.String("offset.storage.file.filename") == ""
}

func (w *Worker) providers() *properties.Providers {
	return properties.NewProviders(w.Config.String, w.Environ)
}

// homeRegistry returns the schema registry that converters use by default.
func (w *Worker) homeRegistry() convert.HomeRegistry {
	connection := func() (registryclient.Options, error) {
		cluster, err := client.NewConfig(w.Client, w.Secret)
		if err != nil {
			return registryclient.Options{}, err
		}

		own := map[string]string{}
		for name, value := range w.Client {
			if short, ok := client.RegistryProperty(name); ok {
				own[short] = value
			}
		}
		return cluster.Registry(own, true)
	}

	return convert.HomeRegistry{URLs: w.Config.List(registryclient.KeyURL), Connection: sync.OnceValues(connection)}
}

// setConverters takes a converter's keys from the configuration that names its class, as Java does.
func (c *Connector) setConverters(own, worker connect.Config) (problems []*connect.KeyError) {
	choose := func(key string, chosen *Converter, build func(class string, props map[string]string) (convert.Configured, error)) {
		from := own
		if own.String(key) == "" {
			if from = worker; len(own.Prefixed(key+".")) > 0 {
				c.Warnings = append(c.Warnings, fmt.Sprintf("%s.* has no effect unless the connector also sets %s", key, key))
			}
		}

		// The files in the worker's own keys need no check.
		var err error
		if own.String(key) != "" {
			err = c.checkConverterFiles(own.Prefixed(key + "."))
		}
		var built convert.Configured
		if err == nil {
			built, err = build(from.String(key), from.Prefixed(key+"."))
		}

		*chosen = Converter{Converter: built.Converter, Class: from.String(key)}
		for _, warning := range built.Warnings {
			c.Warnings = append(c.Warnings, key+"."+warning)
		}
		if err == nil {
			built.Defaults.Remedy = key + "." + built.Defaults.Remedy
			if own.String(key) == "" {
				built.Defaults.Remedy += " in the worker's configuration"
			}
			c.defaults = append(c.defaults, built.Defaults)
		}

		for _, p := range KeyErrors(err) {
			problems = append(problems, &connect.KeyError{Key: strings.TrimSuffix(key+"."+p.Key, "."), Reason: p.Reason})
		}
	}

	registry := c.Worker.homeRegistry()
	choose("key.converter", &c.Key, func(class string, props map[string]string) (convert.Configured, error) {
		return registry.Configure(class, props, true)
	})
	choose("value.converter", &c.Value, func(class string, props map[string]string) (convert.Configured, error) {
		return registry.Configure(class, props, false)
	})
	choose("header.converter", &c.Header, convert.ConfigureHeader)

	if _, hasTypes := c.Plugin.(connect.TableKeeper); hasTypes {
		convert.KeepExact(c.Key.Converter)
		convert.KeepExact(c.Value.Converter)
	}
	return problems
}

// checkConverterFiles checks the stores with which a converter connects to its registry.
func (c *Connector) checkConverterFiles(props map[string]string) error {
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(props)) {
		if err := c.files().CheckProperty(name, props[name]); err != nil {
			problems = append(problems, &connect.KeyError{Key: name, Reason: err.Error()})
		}
	}
	return errors.Join(problems...)
}

// KeyErrors returns the errors that err joins. One that is not a *connect.KeyError gets an empty key.
func KeyErrors(err error) (problems []*connect.KeyError) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			problems = append(problems, KeyErrors(e)...)
		}
	} else if p, ok := errors.AsType[*connect.KeyError](err); ok {
		problems = append(problems, p)
	} else if err != nil {
		problems = append(problems, &connect.KeyError{Reason: err.Error()})
	}
	return problems
}

func defines(keys []connect.Key, name string) bool {
	return slices.ContainsFunc(keys, func(k connect.Key) bool { return k.Matches(name) })
}

// isSecurity reports whether a client property can only be checked together with others.
func isSecurity(name string) bool {
	return name == "security.protocol" || strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "ssl.")
}
