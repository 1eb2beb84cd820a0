// Package nodefile reads a node's configuration for the commands, without linking what runs a node.
package nodefile

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// ReadConfig reads a node's configuration from a source.
func ReadConfig(c *cobra.Command, s nodeconfig.Source) (nodeconfig.Config, error) {
	if s.File == "" {
		return nodeconfig.Config{}, app.Usage(c, "--config is missing")
	}
	if err := RefuseSecrets(c, s.Overrides, "write it into "+s.File+", or set it with a variable KAFKA_..."); err != nil {
		return nodeconfig.Config{}, err
	}
	var err error
	if s.Data, err = ReadFile(s.File, "klamm config init > "+s.File); err != nil {
		return nodeconfig.Config{}, err
	}
	s.IntendedServiceKey = intendedServiceKey
	cfg, err := nodeconfig.Read(s)
	if err == nil {
		err = CheckServices(cfg, s.Environment)
	}
	if err != nil {
		return nodeconfig.Config{}, Invalid(s.File, err)
	}
	return cfg, nil
}

// Invalid returns the failure for a configuration file that cannot be used.
func Invalid(file string, why error) error {
	return &failure.Error{
		Code: failure.CodeConfig, What: file + " is not a valid configuration", Why: strings.TrimSpace(why.Error()),
		Try: "klamm config explain KEY",
	}
}

// RefuseSecrets returns an error that advises to try something else if an override sets a key whose value must stay secret.
func RefuseSecrets(c *cobra.Command, overrides []string, try string) error {
	if len(overrides) == 0 {
		return nil // collecting the keys would delay the start
	}

	keys, err := nodeconfig.Keys()
	if err != nil {
		return err
	}
	for _, o := range overrides {
		name, value, _ := strings.Cut(o, "=")
		// The keys of a service's connections are Kafka's, behind a prefix.
		name = strings.TrimSpace(name)
		name = strings.TrimPrefix(name, nodeconfig.SharedServicePrefix)
		name = strings.TrimPrefix(name, nodeconfig.ServicePrefix(nodeconfig.ServiceOf(name)))
		for _, prefix := range []string{"kafkastore.", "login.", "producer.", "consumer.", "admin.", "listeners.https."} {
			name = strings.TrimPrefix(name, prefix)
		}
		if name == "sasl.password" {
			name = "sasl.jaas.config"
		}
		if k, ok := keys.LookupListener(name); ok && k.Secret() && value != "" && !strings.HasPrefix(value, "${") {
			f := app.Usage(c, "the value of %s cannot be an argument, because others could see it in the list of processes", k.Name)
			f.Try = try
			return f
		}
	}
	return nil
}

// ReadFile reads a configuration file. try is the advice if it does not exist.
func ReadFile(name, try string) ([]byte, error) {
	data, err := text.ReadFileBytes(name, properties.MaxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, failure.NotFound("file", name, try)
	}
	if err != nil {
		return nil, failure.Input(err, "could not read %s", name)
	}
	return data, nil
}

// EnabledServices returns the services that a node runs, in the order in which they start.
func EnabledServices(cfg nodeconfig.Config) []services.Kind {
	return slices.DeleteFunc(services.All(), func(k services.Kind) bool { return cfg.Services[k.Name] == nil })
}

// CheckServices checks the keys of a node's services.
func CheckServices(cfg nodeconfig.Config, environ []string) error {
	if err := checkSharedKeys(cfg); err != nil {
		return err
	}

	unknown := UnknownServiceKeys(cfg)
	process := services.Process{Environ: environ, Node: &services.Node{URLs: map[string]string{}}}
	for _, kind := range EnabledServices(cfg) {
		if _, err := kind.Parse(ServiceProperties(cfg, kind), process); err != nil {
			return unknown.addTo(err)
		}
		process.Node.URLs[kind.Name] = kind.DefaultURL // the services after it may depend on it
	}
	return unknown.refusal()
}
