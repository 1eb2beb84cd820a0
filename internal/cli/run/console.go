package run

import (
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/services"
)

// Console returns klamm console.
func Console(a *app.App) *cobra.Command {
	return app.Noun("console", "", "Run the web console for any cluster", "  klamm console serve -b localhost:9092", serveConsole(a))
}

func serveConsole(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Serve the web console", Args: app.Exactly(),
		Long: `Serve the web console for Klamm or Apache Kafka. It stores nothing. If the brokers require authentication, so
does the console, and the cluster's ACLs decide what a user may see and do. Assistants read the cluster at /mcp.

The file of --config takes client properties, and the settings listeners, listeners.https.ssl.*, login.*, oidc.*,
read.only, cluster.name, cluster.colour, schema.registry.url, schema.registry.ssl.*, connect.url, sql.url,
path.prefix, history.interval.ms and protobuf.descriptors. With the prefix clusters.ID., a setting applies to a
further cluster.`,
		Example: `  klamm console serve -b localhost:9092
  klamm console serve --profile prod --read-only
  klamm console serve -b kafka:9092 --registry http://registry:8081 --connect http://connect:8083`,
	}
	c.Flags().Bool("read-only", false, "refuse every change")
	serviceFlags(c)

	serve := &serveCommand{
		kind:       services.Named(services.Console),
		configHelp: "properties of the console",
		listenHelp: "URLs to listen on",
		override:   "cluster.name=production",
		complete:   func(c *cobra.Command, properties map[string]string) error { return completeConsole(a, c, properties) },
	}
	return serve.attach(a, c)
}

// serviceFlags adds the flags that say where the other services are.
func serviceFlags(c *cobra.Command) {
	c.Flags().String("registry", "", "URL of the schema registry (env KLAMM_REGISTRY; default: from the profile or klamm dev)")
	c.Flags().String("connect", "", "URL of a Connect worker (env KLAMM_CONNECT; default: the one of klamm dev)")
	c.Flags().String("sql", "", "URL of a SQL server (env KLAMM_SQL_SERVER; default: the one of klamm dev)")
}

// completeConsole adds the console's own flags to its properties, and what is known about the cluster where they say nothing.
func completeConsole(a *app.App, c *cobra.Command, properties map[string]string) error {
	for flag, key := range map[string]string{
		"read-only": console.KeyReadOnly, "registry": registryclient.KeyURL, "connect": console.KeyConnectURL, "sql": console.KeySQLURL,
	} {
		if f := c.Flags().Lookup(flag); f != nil && f.Changed {
			properties[key] = f.Value.String()
		}
	}
	if namesOwnBrokers(c, properties) { // the profile is about another cluster
		return nil
	}

	known, err := a.Environment()
	if err != nil {
		return err
	}
	defaults := map[string]string{
		console.KeyName:       known.Profile,
		console.KeyColour:     known.Colour,
		console.KeyConnectURL: known.Connect,
		console.KeySQLURL:     known.SQL,
	}
	addRegistry(properties, known.Registry)

	maps.Copy(defaults, properties)
	maps.Copy(properties, defaults)
	return nil
}

// addRegistry adds the properties of a known registry to a service's properties, unless they say anything about a
// registry. A login for one is not for another.
func addRegistry(properties, known map[string]string) {
	for key := range properties {
		if _, ok := client.RegistryProperty(key); ok {
			return
		}
	}

	for name, value := range known {
		properties["schema.registry."+strings.TrimPrefix(name, "schema.registry.")] = value
	}
}
