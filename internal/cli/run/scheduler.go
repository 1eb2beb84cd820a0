package run

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/services"
)

// Scheduler returns klamm scheduler.
func Scheduler(a *app.App) *cobra.Command {
	return app.Noun("scheduler", "", "Run the scheduler of delay topics", "  klamm scheduler serve -b localhost:9092",
		serveScheduler(a))
}

func serveScheduler(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Deliver the records of delay topics when they are due", Args: app.Exactly(),
		Long: `Deliver the records of all delay topics when they are due. klamm dev includes a scheduler, and so does a
server with klamm.services=scheduler. Run several, and another one takes over when one fails.

The file of --config takes client properties, and the settings max.pending.records, listeners,
listeners.https.ssl.* and login.*.`,
		Example: `  klamm scheduler serve -b localhost:9092
  klamm scheduler serve --profile prod --listen http://localhost:9030`,
	}

	serve := &serveCommand{
		kind:       services.Named(services.Scheduler),
		configHelp: "properties of the scheduler",
		listenHelp: "URLs for /healthz and /metrics",
		override:   "max.pending.records=50000000",
	}
	return serve.attach(a, c)
}
