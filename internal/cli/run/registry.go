package run

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
)

const (
	// registryVariables begins the names of the variables that set keys in Confluent's image.
	registryVariables = "SCHEMA_REGISTRY_"
	// loadRetryDelay is the pause between two attempts to read the topic at the start.
	loadRetryDelay = 250 * time.Millisecond
)

// Registry returns klamm registry.
func Registry(a *app.App) *cobra.Command {
	return app.Noun("registry", "", "Run a schema registry for any cluster", "  klamm registry serve -b localhost:9092", serveRegistry(a))
}

func serveRegistry(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run a schema registry that keeps its state in the cluster", Args: app.Exactly(),
		Long: `Run a schema registry with Confluent's REST API, for Klamm or Apache Kafka. It keeps its state in the topic
_schemas, and takes over an existing one with its ids. You can run several instances; each accepts writes.

If the brokers require a login, so does the registry, and the cluster's ACLs decide what a user may do.`,
		Example: `  klamm registry serve -b localhost:9092
  klamm registry serve --config schema-registry.properties     # Confluent's file
  klamm registry serve -b localhost:9092 --listen http://localhost:8082`,
	}
	flags := addServeFlags(c, "properties of the registry, as in Confluent's schema-registry.properties",
		"URLs to listen on (default "+registry.DefaultURL+")")
	c.RunE = func(c *cobra.Command, _ []string) error {
		lvl, overrides, err := flags.read(c)
		if err != nil {
			return err
		}
		o, err := readRegistryOptions(flags.file, a.Environ, overrides)
		if err != nil {
			return &failure.Error{
				Code: failure.CodeConfig, What: "the configuration of the registry is invalid", Why: err.Error(), Try: "klamm registry serve --help",
			}
		}
		o.HTTP.Insecure = flags.insecure
		env, err := serviceEnv(a, c, o.Client, lvl)
		if err != nil {
			return err
		}
		return runRegistry(c.Context(), o, env, a.Timeout())
	}
	return c
}

func newServiceEnv(a *app.App, properties map[string]string, level slog.Level) service.Env {
	limitMemory()
	metrics := newRegistry()

	return service.Env{
		Client:  properties,
		Listen:  net.Listen,
		Logger:  serverLogger(a, level),
		Metrics: metrics,
		Memory:  newBudget(metrics),
	}
}

// serviceEnv returns the environment of a service that runs alone. configured holds the client properties from its file.
func serviceEnv(a *app.App, c *cobra.Command, configured map[string]string, level slog.Level) (service.Env, error) {
	env := newServiceEnv(a, configured, level)
	// The file's credentials are for the file's brokers, and the profile's for the profile's.
	if configured["bootstrap.servers"] != "" && !c.Flags().Changed("brokers") {
		return env, nil
	}
	chosen, err := a.ClientProperties()
	maps.Copy(env.Client, chosen)
	env.Secret = func(value string) (string, error) {
		if !slices.Contains(slices.Collect(maps.Values(chosen)), value) {
			return value, nil // it is from the file, which must run nothing
		}
		return app.Secret(value)
	}
	return env, err
}

// runRegistry runs a registry until ctx ends. It gives up if it cannot read its topic within timeout.
func runRegistry(ctx context.Context, o registry.Options, env service.Env, timeout time.Duration) error {
	r, err := registry.New(o, env)
	if err != nil {
		return app.StartFailure(err, "the schema registry", "klamm registry serve --listen http://localhost:8082", "klamm registry serve --help")
	}
	return runLoaded(ctx, r, timeout, "the schema registry could not read topic "+o.Topic, func() {
		env.Logger.Info("ready", "event", "ready", "version", app.Version, "registry", r.URL(), "login", r.RequiresLogin())
	})
}

// readRegistryOptions reads the file, if there is one, then the variables of Confluent's image, and then the overrides.
func readRegistryOptions(file string, environ, overrides []string) (o registry.Options, err error) {
	variables := map[string]string{}
	for _, variable := range environ {
		name, value, _ := strings.Cut(variable, "=")
		if rest, ok := strings.CutPrefix(name, registryVariables); ok {
			// Other programs use such names too, and Kubernetes sets them for a Service.
			if key := strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(rest)); registry.KnownKey(key) {
				variables[key] = value
			}
		}
	}
	values, err := readServiceProperties(nodeconfig.Registry, file, environ, variables, overrides, "schema.compatibility.level=FULL")
	if err != nil {
		return o, err
	}
	return registry.ParseOptions(values, "")
}
