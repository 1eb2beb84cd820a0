package run

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/service/services"
)

// SQLServe returns klamm sql serve.
func SQLServe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run a SQL server, which shares persistent queries with the others", Args: app.Exactly(),
		Long: `Run a SQL server with ksqlDB's REST API and the Postgres protocol, for Klamm or Apache Kafka. It keeps streams, tables
and queries in a topic. Servers with the same ksql.service.id share them, and divide the work of
persistent queries.

If the brokers require authentication, so does the server, and the cluster's ACLs decide what a user may do.`,
		Example: `  klamm sql serve -b localhost:9092
  klamm sql serve --config ksql-server.properties              # ksqlDB's file
  klamm sql serve -b localhost:9092 --listen http://localhost:8089`,
	}
	serve := &serveCommand{
		kind:       services.Named(services.SQL),
		configHelp: "properties of the server, as in ksqlDB's ksql-server.properties",
		listenHelp: "URLs of the REST API",
		override:   "ksql.service.id=test_",
	}
	return serve.attach(a, c)
}
