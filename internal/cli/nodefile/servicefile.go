package nodefile

import (
	"fmt"
	"maps"
	"strings"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// ReadServiceProperties reads the file of a service, if there is one, and then variables and overrides. Keys may have the prefix
// that they need in a node's file. example is an override for an error to show.
func ReadServiceProperties(kind services.Kind, file string, environ []string, variables map[string]string, overrides []string,
	example string) (values map[string]string, err error) {
	values = map[string]string{}
	if file != "" {
		if values, err = properties.Load(file, environ); err != nil {
			return nil, err
		}
	}
	maps.Copy(values, variables)
	for _, override := range overrides {
		key, value, ok := strings.Cut(override, "=")
		if !ok {
			return nil, fmt.Errorf("--override %s: write key=value, such as --override %s", override, example)
		}
		values[strings.TrimSpace(key)] = value
	}

	// Most services need the providers only for their own file.
	_, hasProviders := kind.Key(properties.KeyProviders + "*")
	unprefixed := map[string]string{}
	for key, value := range values {
		if hasProviders || !strings.HasPrefix(key, properties.KeyProviders) {
			unprefixed[strings.TrimPrefix(key, kind.Prefix())] = value
		}
	}
	return unprefixed, nil
}

// CheckServiceFile checks the file and the overrides of a service that runs alone, and returns its properties.
func CheckServiceFile(kind services.Kind, file string,
	environ, overrides []string) (values map[string]string, unknown UnknownKeys, err error) {
	data, err := ReadFile(file, "klamm "+kind.Name+" serve --help")
	if err != nil {
		return nil, unknown, err
	}
	parsed, err := properties.Parse(file, data)
	if err != nil {
		return nil, unknown, Invalid(file, err)
	}
	values, err = ReadServiceProperties(kind, file, environ, nil, overrides, "listeners=http://localhost:8080")
	if err != nil {
		return nil, unknown, Invalid(file, err)
	}

	check := func(name, place string) {
		if _, reachesService := values[strings.TrimPrefix(name, kind.Prefix())]; reachesService {
			unknown.check(kind, nodeconfig.PlacedKey{Name: name, Place: place})
		}
	}
	for _, entry := range parsed.Entries {
		check(entry.Key, fmt.Sprintf("%s:%d: ", file, entry.Line))
	}
	for _, override := range overrides {
		name, _, _ := strings.Cut(override, "=")
		check(strings.TrimSpace(name), "--override ")
	}

	if _, err := kind.Parse(values, services.Process{Environ: environ}); err != nil {
		return nil, unknown, Invalid(file, unknown.addTo(err))
	}
	if err := unknown.refusal(); err != nil {
		return nil, unknown, Invalid(file, err)
	}
	return values, unknown, nil
}
