package run

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/sql"
)

// SQLServe returns klamm sql serve.
func SQLServe(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Run a SQL server, which shares persistent queries with the others", Args: app.Exactly(),
		Long: `Run a SQL server with ksqlDB's REST API and the Postgres protocol, for Klamm or Apache Kafka. It keeps streams, tables
and queries in a topic. Servers with the same ksql.service.id share them, and divide the work of
persistent queries.

If the brokers require a login, so does the server, and the cluster's ACLs decide what a user may do.`,
		Example: `  klamm sql serve -b localhost:9092
  klamm sql serve --config ksql-server.properties              # ksqlDB's file
  klamm sql serve -b localhost:9092 --listen http://localhost:8089`,
	}
	flags := addServeFlags(c, "properties of the server, as in ksqlDB's ksql-server.properties",
		"URLs of the REST API (default "+sql.DefaultURL+")")
	c.RunE = func(c *cobra.Command, _ []string) error {
		lvl, overrides, err := flags.read(c)
		if err != nil {
			return err
		}
		o, err := readSQLOptions(flags.file, a.Environ, overrides)
		if err != nil {
			return &failure.Error{
				Code: failure.CodeConfig, What: "the configuration of the SQL server is invalid", Why: err.Error(), Try: "klamm sql serve --help",
			}
		}
		o.HTTP.Insecure = flags.insecure
		env, err := serviceEnv(a, c, o.Client, lvl)
		if err != nil {
			return err
		}
		return runSQL(c.Context(), o, env, a.Timeout())
	}
	return c
}

func readSQLOptions(file string, environ, overrides []string) (o sql.Options, err error) {
	values, err := readServiceProperties(nodeconfig.SQL, file, environ, nil, overrides, "ksql.service.id=test_")
	if err != nil {
		return o, err
	}
	return sql.ParseOptions(values, "")
}

// runSQL runs a SQL server until ctx ends. It gives up if it cannot read its command topic within timeout.
func runSQL(ctx context.Context, o sql.Options, env service.Env, timeout time.Duration) error {
	defer raiseHeapFloor()()
	s, err := sql.New(o, env)
	if err != nil {
		return app.StartFailure(err, "the SQL server", "klamm sql serve --listen http://localhost:8089", "klamm sql serve --help")
	}
	return runLoaded(ctx, s, timeout, "the SQL server could not read its command topic", func() {
		env.Logger.Info("ready", "event", "ready", "version", app.Version, "sql", s.URL(), "postgres", s.PostgresURL(), "login", s.RequiresLogin())
	})
}
