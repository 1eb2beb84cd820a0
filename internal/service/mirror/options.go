package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service"
)

// KeyAllowedPaths lists the directories whose files a mirror may name.
const KeyAllowedPaths = "allowed.paths"

// Options configure a Service.
type Options struct {
	// HTTP has no listeners by default. They serve only /healthz and /metrics.
	HTTP service.HTTPOptions
	// Client holds the client properties of the service's own connection. The caller merges them into service.Env.Client.
	Client map[string]string
	// Registry holds the properties of the home's schema registry, by the names of client.RegistryProperty. Its URL may be "".
	Registry map[string]string
	// Name, unless it is empty, tells this instance from all others and survives a restart. The instance then takes over from
	// its predecessor at once.
	Name string
	// AwaitTopic returns nil once a topic exists. With it, the service stays unconnected until somebody creates a mirror. It may
	// be nil.
	AwaitTopic func(ctx context.Context, name string) error
	// Secrets resolves the references in the properties of mirrors. It may be nil.
	Secrets *Secrets
}

func newOptions() *Options {
	return &Options{
		HTTP:     service.NewHTTPOptions(),
		Client:   map[string]string{},
		Registry: map[string]string{},
		Secrets:  &Secrets{providers: map[string]string{}},
	}
}

// ParseOptions reads the properties of the service. Errors put prefix before a key. environ is for the config providers, as
// NAME=value.
func ParseOptions(values map[string]string, prefix string, environ []string) (Options, error) {
	o := newOptions()
	o.Secrets.prefix = prefix
	o.Secrets.environ = environ
	o.Secrets.ReserveOwn(values, environ)

	keys := o.keys()
	keys.SetDefaults()
	_, err := keys.Parse(values, prefix, service.RefuseUndeclared("the mirror service", "mirror")) // no key warns

	errs := []error{err}
	unusable := o.Secrets.newProviders().Unusable
	for _, key := range slices.Sorted(maps.Keys(unusable)) {
		errs = append(errs, fmt.Errorf("%s%s: %w", prefix, key, unusable[key]))
	}
	return *o, errors.Join(errs...)
}

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return newOptions().keys() }

func (o *Options) keys() service.Keys {
	own := service.Keys{
		{
			Name: properties.KeyProviders + "*",
			Doc: "Kafka's file, directory and environment providers, for the secrets of mirrors. " +
				"By default none, and in klamm dev the providers file and dir.",
			Set: service.SetEntry(o.Secrets.providers, ""),
		},
		{
			Name: KeyAllowedPaths, Kind: config.List,
			Doc: "The directories whose files mirrors may use. By default none, and the current directory in klamm dev.",
			Set: func(_, value string) error {
				o.Secrets.allowed = config.SplitList(value)
				return nil
			},
		},
	}

	return slices.Concat(own, o.HTTP.OptionalListenerKeys(), service.RegistryAndClientKeys("", o.Registry, o.Client))
}

// FileProviders returns the properties with which mirrors can refer to secrets in files and directories.
func FileProviders() map[string]string {
	const classes = "org.apache.kafka.common.config.provider."
	return map[string]string{
		"config.providers":            "file,dir",
		"config.providers.file.class": classes + "FileConfigProvider",
		"config.providers.dir.class":  classes + "DirectoryConfigProvider",
	}
}
