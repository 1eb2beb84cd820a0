package convert

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/registryconfig"
)

// registryPrefix may come before each key for the connection to the registry.
const registryPrefix = "schema.registry."

// registryKey returns the value of a key for the connection to the registry.
func registryKey(config connect.Config, key string) string {
	return cmp.Or(config.String(registryPrefix+key), config.String(key))
}

// checkRegistrySecurity refuses the keys about security that would have no effect on the connection to the registry.
func checkRegistrySecurity(config connect.Config) error {
	known := append(connecttls.Names{}.Keys(),
		connect.NoEffect(registryclient.KeyLogin, registryclient.KeyToken, "basic.auth.credentials.source")...)
	known = append(known, connect.Key{Name: "bearer.auth.credentials.source", Values: []string{"STATIC_TOKEN"}})
	definition := connect.Definition{Keys: known, CheckUndefined: connecttls.RefuseDemands}

	var problems []error
	values := config.Prefixed("")
	for _, key := range slices.Sorted(maps.Keys(values)) {
		_, err := definition.Parse(map[string]string{strings.TrimPrefix(key, registryPrefix): values[key]})
		if refusal, ok := errors.AsType[*connect.KeyError](err); ok {
			problems = append(problems, &connect.KeyError{Key: key, Reason: refusal.Reason})
		}
	}

	if slices.ContainsFunc(config.List(registryclient.KeyURL), isPlain) {
		for _, prefix := range []string{"", registryPrefix} {
			problems = append(problems, connecttls.Names{Prefix: prefix}.Unused(config, "use https in "+registryclient.KeyURL))
		}
	}
	return errors.Join(problems...)
}

func isPlain(url string) bool { return !registryconfig.UsesTLS(url) }
