package run

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/services"
)

// REST returns klamm rest.
func REST(a *app.App) *cobra.Command {
	return app.Noun("rest", "", "Run the REST proxy for any cluster", "  klamm rest serve -b localhost:9092", serveREST(a))
}

func serveREST(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Produce and consume records over HTTP", Args: app.Exactly(),
		Long: `Serve Confluent's REST Proxy API, server-sent events and WebSockets for Klamm or Apache Kafka. It stores nothing. If the
brokers require authentication, so does the proxy, and each request has the permissions of its caller.

The file of --config takes client properties, and the settings listeners, listeners.https.ssl.*, login.*,
access.control.allow.origin, advertised.listeners, consumer.instance.timeout.ms, schema.registry.url and
schema.registry.ssl.*.`,
		Example: `  klamm rest serve -b localhost:9092
  klamm rest serve -b kafka:9092 --registry http://registry:8081
  klamm rest serve --override access.control.allow.origin=http://localhost:5173`,
	}
	c.Flags().String("registry", "", "URL of the schema registry (env KLAMM_REGISTRY; default: from the profile or klamm dev)")

	serve := &serveCommand{
		kind:       services.Named(services.REST),
		configHelp: "properties of the proxy",
		listenHelp: "URLs to listen on",
		override:   "access.control.allow.origin=https://shop.example.com",
		complete:   func(c *cobra.Command, properties map[string]string) error { return completeREST(a, c, properties) },
	}
	return serve.attach(a, c)
}

// completeREST adds the registry of the flag to the proxy's properties, or else the one that is known for the cluster.
func completeREST(a *app.App, c *cobra.Command, properties map[string]string) error {
	if f := c.Flags().Lookup("registry"); f.Changed {
		properties[registryclient.KeyURL] = f.Value.String()
	}
	if namesOwnBrokers(c, properties) { // the profile is about another cluster
		return nil
	}

	known, err := a.Environment()
	if err == nil {
		addRegistry(properties, known.Registry)
	}
	return err
}
