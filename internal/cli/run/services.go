package run

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/schemas"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/validation"
)

// services are the servers that run beside a node. They start when the node is ready, and stop before it.
type services struct {
	// insecure allows services without logins that other machines can reach.
	insecure bool
	// anyPort makes a service take a free port if its default one is in use.
	anyPort bool
	// login returns the client properties of the services' user at the node's address. It may be nil.
	login func() (map[string]string, error)

	registry atomic.Pointer[registry.Registry] // nil until it runs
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
	o, err := client.RegistryOptions(func(key string) string { return cfg.Static["confluent."+key] }, log)
	if err != nil {
		return fmt.Errorf("confluent.%w", err)
	}
	if len(o.URLs) == 0 {
		if cfg.Services[nodeconfig.Registry] == nil {
			return nil
		}
		o = schemas.Options{URLs: []string{registry.DefaultURL}, Transport: s}
	}
	cl, err := schemas.New(o)
	if err != nil {
		return err
	}
	host.SchemaValidator = validation.New(cl, log)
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
	o, err := registryOptions(cfg)
	if o == nil || err != nil {
		return stop, err
	}
	env := service.Env{Listen: net.Listen, Logger: log.With("service", nodeconfig.Registry), Metrics: metrics}
	if env.Client, err = s.clientProperties(cfg, i, o.Client); err != nil {
		return stop, err
	}
	o.HTTP.Insecure = s.insecure
	o.HTTP.AnyPort = s.anyPort && slices.ContainsFunc(o.HTTP.Listeners, registry.HasDefaultPort)
	r, err := registry.New(*o, env)
	if errors.Is(err, service.ErrCertificate) {
		return stop, fmt.Errorf("%w; the registry has its own ssl keys, with the prefix %s", err, nodeconfig.ServicePrefix(nodeconfig.Registry))
	} else if err != nil {
		return stop, err
	}
	s.registry.Store(r)
	running.Go(func() { r.Run(ctx) })
	return stop, nil
}

// registryURL returns the URL of the registry, or "" if none runs.
func (s *services) registryURL() string {
	if r := s.registry.Load(); r != nil {
		return r.URL()
	}
	return ""
}

// clientProperties returns how a service connects: as its configuration says, and by default to the node's first listener for
// clients. It gets the authorities that the node trusts, but never the node's own credentials.
func (s *services) clientProperties(cfg nodeconfig.Config, i node.Info, configured map[string]string) (map[string]string, error) {
	if configured["bootstrap.servers"] != "" {
		return configured, nil
	}
	prefix := nodeconfig.ServicePrefix(nodeconfig.Registry) + "kafkastore."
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
	if _, err := client.NewConfig(properties, nil); err != nil {
		return nil, fmt.Errorf("it cannot connect to listener %s: %w; client properties have the prefix %s here", l.Name, err, prefix)
	}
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
