package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/registryconfig"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/console"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/service/validation"
)

// devSQLState is the directory in the data of klamm dev that holds the state of persistent queries.
const devSQLState = ".sql"

// services are the servers that run beside a node. They start when the node is ready, and stop before it.
type services struct {
	app *app.App
	// insecure allows services without logins that other machines can reach.
	insecure bool
	// dev makes a service take a free port if its default one is in use, and lets connectors use the current directory.
	dev bool
	// ephemeral says that the node keeps its data in memory.
	ephemeral bool
	// login returns the client properties of the services' user at the node's address. It may be nil.
	login func() (map[string]string, error)
	// private lists the node's configuration and secret files and directories that no configuration key names.
	private []string
	// validator is the node's, or nil.
	validator *validation.Validator
	// awaitTopic is the node's AwaitTopic.
	awaitTopic func(context.Context, string) error

	registry    atomic.Pointer[registry.Registry] // nil until it runs
	connectURL  string                            // "" until the Connect worker runs
	sqlURL      string                            // "" until the SQL server runs
	postgresURL string                            // the same for its Postgres protocol
	consoleURL  string                            // "" until the console runs
}

// checkServices checks the keys of a node's services.
func checkServices(cfg nodeconfig.Config, environ []string) error {
	_, err := registryOptions(cfg)
	if properties, enabled := cfg.Services[nodeconfig.Connect]; enabled && err == nil {
		_, err = connect.ParseOptions(properties, nodeconfig.ServicePrefix(nodeconfig.Connect), environ, nil)
	}
	if properties, enabled := cfg.Services[nodeconfig.SQL]; enabled && err == nil {
		_, err = sql.ParseOptions(properties, nodeconfig.ServicePrefix(nodeconfig.SQL))
	}
	if properties, enabled := cfg.Services[nodeconfig.Console]; enabled && err == nil {
		_, err = console.ParseOptions(properties, nodeconfig.ServicePrefix(nodeconfig.Console))
	}
	return err
}

// registryOptions returns the options of a node's registry, or nil if it has none.
func registryOptions(cfg nodeconfig.Config) (*registry.Options, error) {
	properties, enabled := cfg.Services[nodeconfig.Registry]
	if !enabled {
		return nil, nil
	}
	o, err := registry.ParseOptions(properties, nodeconfig.ServicePrefix(nodeconfig.Registry))
	return &o, err
}

// equip gives a host the validator of the registry that the configuration names, or else of the one in this process.
func (s *services) equip(host *node.Host, cfg nodeconfig.Config, log *slog.Logger) error {
	o, err := registryconfig.Options(func(key string) string { return cfg.Static["confluent."+key] }, log)
	if err != nil {
		return fmt.Errorf("confluent.%w", err)
	}
	if len(o.URLs) == 0 {
		if cfg.Services[nodeconfig.Registry] == nil {
			return nil
		}
		o = registryclient.Options{URLs: []string{registry.DefaultURL}, Transport: s}
	}
	cl, err := registryclient.New(o)
	if err != nil {
		return err
	}
	s.validator = validation.New(cl, log)
	host.SchemaValidator = s.validator
	return nil
}

// RoundTrip passes a request to the registry in this process.
func (s *services) RoundTrip(q *http.Request) (*http.Response, error) {
	r := s.registry.Load()
	if r == nil {
		return nil, errors.New("the registry in this process is not running")
	}
	return r.RoundTrip(q)
}

// start starts the services of a node that is ready. The caller must call stop, also after an error.
func (s *services) start(cfg nodeconfig.Config, i node.Info, log *slog.Logger, metrics *prometheus.Registry) (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	stop = func() {
		s.registry.Store(nil)
		cancel()
		running.Wait()
	}
	env := service.Env{
		Listen:  net.Listen,
		Logger:  log.With("service", nodeconfig.Registry),
		Metrics: metrics,
		Memory:  newBudget(metrics),
	}
	if s.validator != nil {
		s.validator.LimitMemory(env.Memory)
	}
	r, err := s.newRegistry(cfg, i, env)
	if err != nil {
		return stop, app.StartFailure(err, "the schema registry", "another port in klamm.registry.listeners", "klamm.services= to do without it")
	}
	if r != nil {
		s.registry.Store(r)
		running.Go(func() { r.Run(ctx) })
	}
	env.Logger = log.With("service", nodeconfig.Connect)
	worker, err := s.newWorker(cfg, i, env)
	if err != nil {
		return stop, app.StartFailure(err, "the Connect worker", "another port in klamm.connect.listeners", "klamm.services without connect")
	}
	if worker != nil {
		s.connectURL = worker.URL()
		running.Go(func() { worker.Run(ctx) })
	}
	env.Logger = log.With("service", nodeconfig.SQL)
	server, err := s.newSQL(cfg, i, env)
	if err != nil {
		return stop, app.StartFailure(err, "the SQL server", "another port in klamm.sql.listeners", "klamm.services without sql")
	}
	if server != nil {
		s.sqlURL, s.postgresURL = server.URL(), server.PostgresURL()
		running.Go(func() { server.Run(ctx) })
	}
	env.Logger = log.With("service", nodeconfig.Console)
	web, err := s.newConsole(cfg, i, env)
	if err != nil {
		return stop, app.StartFailure(err, "the console", "another port in klamm.console.listeners", "klamm.services without console")
	}
	if web != nil {
		s.consoleURL = web.URL()
		running.Go(func() { web.Run(ctx) })
	}
	return stop, nil
}

// newRegistry returns nil if the node has no registry.
func (s *services) newRegistry(cfg nodeconfig.Config, i node.Info, env service.Env) (*registry.Registry, error) {
	o, err := registryOptions(cfg)
	if o == nil || err != nil {
		return nil, err
	}
	prefix := nodeconfig.ServicePrefix(nodeconfig.Registry)
	if env.Client, err = s.clientProperties(cfg, i, o.Client, prefix+"kafkastore."); err != nil {
		return nil, err
	}
	o.HTTP.Insecure = s.insecure
	o.HTTP.AnyPort = s.dev && slices.ContainsFunc(o.HTTP.Listeners, registry.HasDefaultPort)
	r, err := registry.New(*o, env)
	if errors.Is(err, service.ErrCertificate) {
		return nil, fmt.Errorf("%w; the registry has its own ssl keys, with the prefix %s", err, prefix)
	}
	return r, err
}

// newWorker returns nil if the node has no Connect worker.
func (s *services) newWorker(cfg nodeconfig.Config, i node.Info, env service.Env) (*connect.Service, error) {
	configured, enabled := cfg.Services[nodeconfig.Connect]
	if !enabled {
		return nil, nil
	}
	properties, mode := map[string]string{}, herder.OnDemand
	if s.dev {
		properties["allowed.paths"], mode = ".", herder.OnDemandAlone
	}
	maps.Copy(properties, configured)
	prefix := nodeconfig.ServicePrefix(nodeconfig.Connect)
	o, err := connect.ParseOptions(properties, prefix, s.app.Environ, Connectors(s.app))
	if err != nil {
		return nil, err
	}
	if env.Client, err = s.clientProperties(cfg, i, o.Worker.Client, prefix); err != nil {
		return nil, err
	}

	o.Worker.Reserve(s.private...)
	reserveNodeFiles(o.Worker, cfg)
	reserveUserFiles(o.Worker, s.app)

	o.Mode, o.HTTP.Insecure = mode, s.insecure
	o.HTTP.AnyPort = s.dev && slices.ContainsFunc(o.HTTP.Listeners, connect.HasDefaultPort)
	worker, err := connect.New(o, env)
	if errors.Is(err, service.ErrCertificate) {
		return nil, fmt.Errorf("%w; the worker has its own ssl keys, such as %slisteners.https.ssl.keystore.location", err, prefix)
	}
	return worker, err
}

// newSQL returns nil if the node has no SQL server. By default, that uses the node's other services.
func (s *services) newSQL(cfg nodeconfig.Config, i node.Info, env service.Env) (*sql.Service, error) {
	configured, enabled := cfg.Services[nodeconfig.SQL]
	if !enabled {
		return nil, nil
	}
	properties := map[string]string{sql.KeyRegistryURL: s.registryURL(), sql.KeyConnectURL: s.connectURL}
	if s.dev {
		properties[sql.KeyStateDir] = filepath.Join(cfg.LogDirs[0], devSQLState)
	}
	maps.Copy(properties, configured)
	prefix := nodeconfig.ServicePrefix(nodeconfig.SQL)
	o, err := sql.ParseOptions(properties, prefix)
	if err != nil {
		return nil, err
	}
	if env.Client, err = s.clientProperties(cfg, i, o.Client, prefix); err != nil {
		return nil, err
	}
	o.InMemory, o.HTTP.Insecure = s.ephemeral, s.insecure
	if s.dev {
		o.AwaitTopic = s.awaitTopic
	}
	o.HTTP.AnyPort = s.dev && slices.ContainsFunc(o.HTTP.Listeners, sql.HasDefaultPort)
	server, err := sql.New(o, env)
	if errors.Is(err, service.ErrCertificate) {
		return nil, fmt.Errorf("%w; the SQL server has its own ssl keys, with the prefix %s", err, prefix)
	}
	return server, err
}

// registryURL returns the URL of the registry, or "" if none runs.
func (s *services) registryURL() string {
	if r := s.registry.Load(); r != nil {
		return r.URL()
	}
	return ""
}

// clientProperties returns how a service connects: as its configuration says, and by default to the node's first listener for
// clients. It gets the authorities that the node trusts, but never the node's own credentials. Errors name keys with prefix.
func (s *services) clientProperties(cfg nodeconfig.Config, i node.Info, configured map[string]string,
	prefix string) (map[string]string, error) {
	properties, err := s.listenerProperties(cfg, i, configured, prefix)
	if err != nil || configured["bootstrap.servers"] != "" {
		return properties, err
	}
	if _, err := client.NewConfig(properties, nil); err != nil {
		l := cfg.Listeners[slices.IndexFunc(cfg.Listeners, cfg.ForClients)]
		return nil, fmt.Errorf("it cannot connect to listener %s: %w; client properties have the prefix %s here", l.Name, err, prefix)
	}
	return properties, nil
}

// listenerProperties is like clientProperties, but does not demand a login for a listener with SASL.
func (s *services) listenerProperties(cfg nodeconfig.Config, i node.Info, configured map[string]string,
	prefix string) (map[string]string, error) {
	if configured["bootstrap.servers"] != "" {
		return configured, nil
	}
	first := slices.IndexFunc(cfg.Listeners, cfg.ForClients)
	if first < 0 || !cfg.Broker {
		return nil, fmt.Errorf("this node has no listener for clients; name the brokers in %sbootstrap.servers", prefix)
	}
	l := cfg.Listeners[first]
	properties := map[string]string{"security.protocol": l.Protocol}
	if s.login != nil {
		login, err := s.login()
		if err != nil {
			return nil, err
		}
		maps.Copy(properties, login)
	} else if l.TLS() {
		for _, key := range []string{"location", "password", "type", "certificates"} {
			if value := cfg.SSLValues(l)("ssl.truststore." + key); value != "" {
				properties["ssl.truststore."+key] = value
			}
		}
	}
	properties["bootstrap.servers"] = listenerAddr(cfg, l, i)
	maps.Copy(properties, configured)
	return properties, nil
}

// listenerAddr returns the address at which this process reaches the node's first listener for clients. A certificate has the
// advertised name.
func listenerAddr(cfg nodeconfig.Config, l nodeconfig.Listener, i node.Info) string {
	if e, ok := cfg.Advertised[l.Name]; ok && e.Host != "" && e.Port > 0 {
		return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	}
	if host, port, _ := net.SplitHostPort(i.Addr); strings.Trim(host, "0.:") == "" {
		return net.JoinHostPort("localhost", port)
	}
	return i.Addr
}
