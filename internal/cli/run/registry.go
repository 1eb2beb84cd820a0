package run

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/services"
)

// registryVariables begins the names of the variables that set keys in Confluent's image.
const registryVariables = "SCHEMA_REGISTRY_"

// Registry returns klamm registry.
func Registry(a *app.App) *cobra.Command {
	return app.Noun("registry", "", "Run a schema registry for any cluster", "  klamm registry serve -b localhost:9092", serveRegistry(a))
}

func serveRegistry(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run a schema registry that keeps its state in the cluster", Args: app.Exactly(),
		Long: `Run a schema registry with Confluent's REST API, for Klamm or Apache Kafka. It keeps its state in the topic
_schemas, and takes over an existing one with its ids. You can run several instances; each accepts writes.

If the brokers require authentication, so does the registry, and the cluster's ACLs decide what a user may do.`,
		Example: `  klamm registry serve -b localhost:9092
  klamm registry serve --config schema-registry.properties     # Confluent's file
  klamm registry serve -b localhost:9092 --listen http://localhost:8084`,
	}
	serve := &serveCommand{
		kind:       services.Named(services.Registry),
		configHelp: "properties of the registry, as in Confluent's schema-registry.properties",
		listenHelp: "URLs to listen on",
		override:   "schema.compatibility.level=FULL",
		variables:  readRegistryVariables,
	}
	return serve.attach(a, c)
}

// readRegistryVariables returns the keys that the variables of Confluent's image set.
func readRegistryVariables(environ []string) map[string]string {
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
	return variables
}
