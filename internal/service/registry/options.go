package registry

import (
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// DefaultURL is where a registry listens by default.
const DefaultURL = "http://localhost:8081"

// Options configure a Registry.
type Options struct {
	HTTP service.HTTPOptions
	// Client holds the client properties from the registry's configuration. The caller merges them into service.Env.Client.
	Client map[string]string
	// Topic holds the state.
	Topic string
	// ReplicationFactor is for a new topic.
	ReplicationFactor int16
	// Level is the compatibility level that applies where no config sets one.
	Level catalog.Level
	// FixedModes refuses changes of modes.
	FixedModes bool
	// Warnings are about keys that were ignored.
	Warnings []string
}

func newOptions() *Options {
	return &Options{HTTP: service.NewHTTPOptions(), Client: map[string]string{}}
}

// ParseOptions reads properties with the names of Confluent's schema-registry.properties. Errors put prefix before a key.
func ParseOptions(properties map[string]string, prefix string) (Options, error) {
	o := newOptions()
	keys := o.keys()
	keys.SetDefaults()

	warnings, err := keys.Parse(properties, prefix, ignoreUndeclared)
	o.Warnings = warnings
	if o.HTTP.RequireLogin {
		o.Warnings = append(o.Warnings,
			prefix+"authentication.method: users log in with the cluster's logins, and its ACLs replace roles")
	}

	return *o, err
}
