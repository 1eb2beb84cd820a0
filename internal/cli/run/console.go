package run

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/console"
)

// Console returns klamm console.
func Console(a *app.App) *cobra.Command {
	return app.Noun("console", "", "Run the web console for any cluster", "  klamm console serve -b localhost:9092", serveConsole(a))
}

func serveConsole(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "serve", Short: "Serve the web console", Args: app.Exactly(),
		Long: `Serve the web console for Klamm or Apache Kafka. It stores nothing. If the brokers require a login, so does the
console, and the cluster's ACLs decide what a user may see and do.

The file of --config takes client properties, and the keys listeners, listeners.https.ssl.*, login.*,
read.only, cluster.name, cluster.colour, schema.registry.url, schema.registry.ssl.*, connect.url and sql.url.`,
		Example: `  klamm console serve -b localhost:9092
  klamm console serve --profile prod --read-only
  klamm console serve -b kafka:9092 --registry http://registry:8081 --connect http://connect:8083`,
	}
	flags := addServeFlags(c, "properties of the console", "URLs to listen on (default "+console.DefaultURL+")")
	c.Flags().Bool("read-only", false, "refuse every change")
	c.Flags().String("registry", "", "URL of the schema registry (env KLAMM_REGISTRY; default: from the profile or klamm dev)")
	c.Flags().String("connect", "", "URL of a Connect worker (env KLAMM_CONNECT; default: the one of klamm dev)")
	c.Flags().String("sql", "", "URL of a SQL server (env KLAMM_SQL_SERVER; default: the one of klamm dev)")
	c.RunE = func(c *cobra.Command, _ []string) error {
		lvl, overrides, err := flags.read(c)
		if err != nil {
			return err
		}
		o, err := readConsoleOptions(a, c, flags.file, overrides)
		if err != nil {
			return &failure.Error{
				Code: failure.CodeConfig, What: "the configuration of the console is invalid", Why: err.Error(), Try: "klamm console serve --help",
			}
		}
		o.HTTP.Insecure = flags.insecure
		env := newServiceEnv(a, o.Client, lvl)
		if _, direct := loginFreeConnection(a); !direct {
			if env, err = serviceEnv(a, c, o.Client, lvl); err != nil {
				return err
			}
		}
		s, err := console.New(o, env)
		if err != nil {
			return app.StartFailure(err, "the console", "klamm console serve --listen http://localhost:9022", "klamm console serve --help")
		}
		env.Logger.Info("ready", "event", "ready", "version", app.Version, "console", s.URL(), "login", s.RequiresLogin())
		s.Run(c.Context())
		return nil
	}
	return c
}

// loginFreeConnection returns what -b and -X say if they name a listener with SASL and no login. Other commands refuse that, but the
// console has only its users' logins.
func loginFreeConnection(a *app.App) (properties map[string]string, ok bool) {
	brokers, properties, err := a.Said()
	if _, incomplete := a.ClientProperties(); err != nil || incomplete == nil || brokers == "" || !access.UsesSASL(properties) {
		return nil, false
	}
	properties["bootstrap.servers"] = brokers
	return properties, true
}

// readConsoleOptions reads what is known about the cluster, then the file, and then the flags.
func readConsoleOptions(a *app.App, c *cobra.Command, file string, overrides []string) (o console.Options, err error) {
	for flag, key := range map[string]string{
		"read-only": console.KeyReadOnly, "registry": registryclient.KeyURL, "connect": console.KeyConnectURL, "sql": console.KeySQLURL,
	} {
		if f := c.Flags().Lookup(flag); f.Changed {
			overrides = append(overrides, key+"="+f.Value.String())
		}
	}
	values, err := readServiceProperties(nodeconfig.Console, file, a.Environ, nil, overrides, "cluster.name=production")
	if err != nil {
		return o, err
	}
	connection, direct := loginFreeConnection(a)
	maps.Copy(values, connection)
	if direct || values["bootstrap.servers"] != "" && !c.Flags().Changed("brokers") { // the profile is about another cluster
		return console.ParseOptions(values, "")
	}
	known, err := a.Environment()
	if err != nil {
		return o, err
	}
	properties := map[string]string{
		console.KeyName: known.Profile, console.KeyColour: known.Colour, console.KeyConnectURL: known.Connect, console.KeySQLURL: known.SQL,
	}
	maps.Copy(properties, values)
	if o, err = console.ParseOptions(properties, ""); len(o.Registry) == 0 {
		maps.Copy(o.Registry, known.Registry)
	}
	return o, err
}

// newConsole returns nil if the node has no console. By default, that uses the node's other services.
func (s *services) newConsole(cfg nodeconfig.Config, i node.Info, env service.Env) (*console.Service, error) {
	configured, enabled := cfg.Services[nodeconfig.Console]
	if !enabled {
		return nil, nil
	}
	properties := map[string]string{registryclient.KeyURL: s.registryURL(), console.KeyConnectURL: s.connectURL, console.KeySQLURL: s.sqlURL}
	maps.Copy(properties, configured)
	prefix := nodeconfig.ServicePrefix(nodeconfig.Console)
	o, err := console.ParseOptions(properties, prefix)
	if err != nil {
		return nil, err
	}
	if env.Client, err = s.listenerProperties(cfg, i, o.Client, prefix); err != nil {
		return nil, err
	}
	o.HTTP.Insecure = s.insecure
	o.HTTP.AnyPort = s.dev && slices.ContainsFunc(o.HTTP.Listeners, console.HasDefaultPort)
	server, err := console.New(o, env)
	if errors.Is(err, service.ErrCertificate) {
		return nil, fmt.Errorf("%w; the console has its own ssl keys, such as %slisteners.https.ssl.keystore.location", err, prefix)
	}
	return server, err
}
