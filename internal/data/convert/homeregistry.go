package convert

import (
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/schema"
)

// HomeRegistry is the schema registry of a worker's own cluster. Converters use it unless they name another, and then need no
// login or certificate of their own. The zero value stands for none.
type HomeRegistry struct {
	// URLs has all its instances. The worker's login goes to no other.
	URLs []string
	// Connection returns how the worker reaches it.
	Connection func() (registryclient.Options, error)
}

// Configure is like the function Configure, with this registry as the default.
func (h HomeRegistry) Configure(class string, properties map[string]string, isKey bool) (Configured, error) {
	part := schema.Value
	if isKey {
		part = schema.Key
	}
	return h.open(class, properties, part, func(p Plugin) bool { return p.ForRecords })
}

// complete returns the properties of a converter with the registry's URLs, if it takes some and has none.
func (h HomeRegistry) complete(p Plugin, properties map[string]string) map[string]string {
	takesURL := slices.ContainsFunc(p.Keys, func(k connect.Key) bool { return k.Name == registryclient.KeyURL })
	if !takesURL || len(h.URLs) == 0 || strings.TrimSpace(properties[registryclient.KeyURL]) != "" {
		return properties
	}

	completed := map[string]string{}
	maps.Copy(completed, properties)
	completed[registryclient.KeyURL] = strings.Join(h.URLs, ",")
	return completed
}

// lend gives a converter the worker's connection, if it names only this registry and has no login or certificate.
func (h HomeRegistry) lend(config connect.Config, o *registryclient.Options) error {
	hasOwn := o.User != "" || o.Token != "" || len(config.Prefixed("ssl.")) > 0 || len(config.Prefixed(registryPrefix+"ssl.")) > 0
	if hasOwn || !registryclient.AllAmong(o.URLs, h.URLs) {
		return nil
	}

	urls := o.URLs
	lent, err := h.Connection()
	if err != nil {
		return err
	}

	*o = lent
	o.URLs = urls
	return nil
}
