package run

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/services"
)

// MirrorServe returns klamm mirror serve.
func MirrorServe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run the service that does the work of this cluster's mirrors", Args: app.Exactly(),
		Long: `Do the work of all mirrors of a cluster. Connect it to the cluster that gets the copies. klamm dev includes
this service, and so does a server with klamm.services=mirror. Run several, and they share the partitions.

The file of --config takes client properties, and the settings config.providers, allowed.paths,
schema.registry.*, listeners, listeners.https.ssl.* and login.*. Whoever may create a mirror can use what the
providers can read, so limit them to the secrets of the sources:

  config.providers=file
  config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
  allowed.paths=/etc/klamm/sources`,
		Example: `  klamm mirror serve -b localhost:9092
  klamm mirror serve --profile prod --config mirror.properties --listen http://localhost:9031`,
	}

	serve := &serveCommand{
		kind:       services.Named(services.Mirror),
		configHelp: "properties of the service",
		listenHelp: "URLs for /healthz and /metrics",
		override:   "allowed.paths=/etc/klamm/sources",
	}
	return serve.attach(a, c)
}
