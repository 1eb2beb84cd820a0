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

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/data/registryconfig"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect"
	"github.com/klamm/klamm/internal/service/registry"
	"github.com/klamm/klamm/internal/service/services"
	"github.com/klamm/klamm/internal/service/sql"
	"github.com/klamm/klamm/internal/service/validation"
)

// beside is the services that run beside a node. They start when the node is ready, and stop before it.
type beside struct {
	app *app.App
	// insecure allows services without logins that other machines can reach.
	insecure bool
	// dev and ephemeral are for services.Node.
	dev, ephemeral bool
	// warehouse is for services.Node.
	warehouse string
	// login returns the client properties of the services' user at the node's address. It may be nil.
	login func() (map[string]string, error)
	// private lists the node's configuration and secret files and directories that no configuration key names.
	private []string
	// validator is the node's, or nil.
	validator *validation.Validator
	// awaitRestore, awaitTopic, hasTopic and awaitDelayTopics are the node's.
	awaitRestore     func(context.Context, func(*points.Incarnation) bool) error
	awaitTopic       func(context.Context, string) error
	hasTopic         func(string) bool
	awaitDelayTopics func(context.Context, []delay.Topic) ([]delay.Topic, error)

	mu        sync.Mutex           // guards instances
	instances []*services.Instance // those that have started
}

// equip gives a host the health of the services, and the validator of the registry that the configuration names, or else of the
// one in this process.
func (s *beside) equip(host *node.Host, cfg nodeconfig.Config, log *slog.Logger) error {
	host.Services = s.health

	o, err := registryconfig.Options(func(key string) string { return cfg.Static["confluent."+key] }, log)
	if err != nil {
		return fmt.Errorf("confluent.%w", err)
	}
	if len(o.URLs) == 0 {
		if cfg.Services[services.Registry] == nil {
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
func (s *beside) RoundTrip(q *http.Request) (*http.Response, error) {
	for _, i := range s.started() {
		if r, ok := i.Service().(*registry.Registry); ok && !i.Health.Stopped() {
			return r.RoundTrip(q)
		}
	}
	return nil, errors.New("the registry in this process is not running")
}

// start starts the services of a node that is ready. The caller must call stop, also after an error.
func (s *beside) start(cfg nodeconfig.Config, i node.Info, log *slog.Logger, metrics *prometheus.Registry) (stop func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	stop = func() {
		cancel()
		running.Wait()
	}

	env := service.Env{Listen: net.Listen, Metrics: metrics, Memory: newBudget(metrics)}
	if s.validator != nil {
		s.validator.LimitMemory(env.Memory)
	}

	for _, kind := range nodefile.EnabledServices(cfg) {
		env.Logger = log.With("service", kind.Name)
		instance, err := s.open(kind, cfg, i, env)
		if err != nil {
			otherPort := "another port in " + kind.Prefix() + "listeners"
			return stop, app.StartFailure(err, kind.Title, otherPort, "klamm.services without "+kind.Name)
		}

		running.Go(func() { instance.Run(ctx) })
	}
	return stop, nil
}

// open opens the listeners of a service, which those after it may then use.
func (s *beside) open(kind services.Kind, cfg nodeconfig.Config, i node.Info, env service.Env) (*services.Instance, error) {
	config, err := kind.Parse(nodefile.ServiceProperties(cfg, kind), s.process(cfg))
	if err != nil {
		return nil, err
	}

	connection := s.clientProperties
	if kind.UsersOnly {
		connection = s.listenerProperties
	}
	if env.Client, err = connection(cfg, i, config.Client, kind.Prefix()+kind.ClientPrefix); err != nil {
		return nil, err
	}
	if s.dev && len(config.Client) == 0 { // nothing can be wrong with its connection, so an idle klamm dev needs none
		env.HasTopic = s.hasTopic
	}

	if config.Client["bootstrap.servers"] == "" { // otherwise it may serve another cluster
		env.AwaitIncarnation = s.awaitIncarnation
	}

	instance, err := config.Open(env)
	if errors.Is(err, service.ErrCertificate) {
		return nil, fmt.Errorf("%w; the ssl keys of %s have the prefix %s", err, kind.Title, kind.Prefix()+kind.TLSPrefix)
	}
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.instances = append(s.instances, instance)
	return instance, nil
}

// awaitIncarnation implements service.Env.AwaitIncarnation.
func (s *beside) awaitIncarnation(ctx context.Context, known *incarnation.Info) (now incarnation.Info, err error) {
	err = s.awaitRestore(ctx, func(i *points.Incarnation) bool {
		now = incarnation.Info{} // also after a restore was given up
		if i != nil {
			now = incarnation.Info{ID: i.ID.String(), Restoring: i.Restoring, PointMs: int64(i.Point), LeaderEpoch: i.LeaderEpoch}
			now.Failover = incarnation.Failover(i.Failover)
		}
		return known == nil || now != *known
	})
	return now, err
}

// process describes this process to the service that starts next.
func (s *beside) process(cfg nodeconfig.Config) services.Process {
	paths, configs := nodeFiles(cfg)
	return services.Process{
		Environ:        s.app.Environ,
		Connectors:     Connectors(s.app),
		Insecure:       s.insecure,
		PrivatePaths:   slices.Concat(s.private, paths, userFiles(s.app)),
		PrivateConfigs: configs,
		Node: &services.Node{
			ID:               cfg.NodeID,
			Dev:              s.dev,
			Ephemeral:        s.ephemeral,
			DataDir:          cfg.LogDirs[0],
			Warehouse:        s.warehouse,
			Certificate:      nodeCertificate(cfg),
			AwaitTopic:       s.awaitTopic,
			AwaitDelayTopics: s.awaitDelayTopics,
			URLs:             s.urls(),
		},
	}
}

// nodeCertificate returns the ssl keys with which the node serves clients, or nil. The keys that demand certificates from
// clients are not among them, because the users of services log in with passwords or tokens.
func nodeCertificate(cfg nodeconfig.Config) map[string]string {
	i := slices.IndexFunc(cfg.Listeners, func(l nodeconfig.Listener) bool { return cfg.ForClients(l) && l.TLS() })
	if i < 0 {
		return nil
	}

	keys := map[string]string{}
	for _, name := range service.SSLNames() {
		if name != "ssl.client.auth" && !strings.HasPrefix(name, "ssl.truststore.") {
			keys[name] = cfg.SSLValues(cfg.Listeners[i])(name)
		}
	}
	return keys
}

func (s *beside) started() []*services.Instance {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.instances)
}

// endpoints returns where the services listen.
func (s *beside) endpoints() (all []service.Endpoint) {
	for _, i := range s.started() {
		all = append(all, i.Endpoints()...)
	}
	return all
}

// urls returns the URLs of the endpoints by their names.
func (s *beside) urls() map[string]string {
	urls := map[string]string{}
	for _, e := range s.endpoints() {
		urls[e.Name] = e.URL
	}
	return urls
}

func (s *beside) health() (all []node.ServiceHealth) {
	for _, i := range s.started() {
		health := node.ServiceHealth{Name: i.Kind.Name, URL: i.Service().URL()}
		if problem := i.Health.Problem(); problem != nil {
			health.Problem = problem.Error()
			health.Unknown = problem.Reason == service.Starting
		}
		switch s := i.Service().(type) {
		case *connect.Service:
			health.Topic = s.ConfigTopic()
		case *sql.Service:
			health.Topic = s.CommandTopic()
			health.Queries = s.QueryStates()
		}
		all = append(all, health)
	}
	return all
}

// clientProperties returns how a service connects: as its configuration says, and by default to the node's first listener for
// clients. It gets the authorities that the node trusts, but never the node's own credentials. Errors name keys with prefix.
func (s *beside) clientProperties(cfg nodeconfig.Config, i node.Info, configured map[string]string,
	prefix string) (map[string]string, error) {
	properties, err := s.listenerProperties(cfg, i, configured, prefix)
	if err != nil || configured["bootstrap.servers"] != "" {
		return properties, err
	}

	l, _ := listenerFor(cfg, i, configured["security.protocol"])
	_, err = client.NewConfig(properties, nil)
	mechanism := strings.ToUpper(properties["sasl.mechanism"])
	enabled := cfg.Logins[l.Name].Mechanisms
	if err == nil && l.SASL() && mechanism != "" && !slices.Contains(enabled, mechanism) {
		err = fmt.Errorf("sasl.mechanism is %s, and the listener has only %s", mechanism, strings.Join(enabled, ", "))
	}
	if err != nil {
		return nil, fmt.Errorf("it cannot connect to listener %s: %w; client properties have the prefix %s here", l.Name, err, prefix)
	}
	return properties, nil
}

// listenerProperties is like clientProperties, but does not demand a login for a listener with SASL.
func (s *beside) listenerProperties(cfg nodeconfig.Config, i node.Info, configured map[string]string,
	prefix string) (map[string]string, error) {
	if configured["bootstrap.servers"] != "" {
		return configured, nil
	}
	if !slices.ContainsFunc(cfg.Listeners, cfg.ForClients) || !cfg.Broker {
		return nil, fmt.Errorf("this node has no listener for clients; name the brokers in %sbootstrap.servers", prefix)
	}
	l, bound := listenerFor(cfg, i, configured["security.protocol"])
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
	properties["bootstrap.servers"] = listenerAddr(cfg, l, bound)
	maps.Copy(properties, configured)
	return properties, nil
}

// listenerFor returns the listener that a service connects to, and the address that it is bound to. That is the first one for
// clients, unless the service asks for the protocol that only the listener between brokers before it has.
func listenerFor(cfg nodeconfig.Config, i node.Info, protocol string) (l nodeconfig.Listener, bound string) {
	l = cfg.Listeners[slices.IndexFunc(cfg.Listeners, cfg.ForClients)]
	first := cfg.Listeners[slices.IndexFunc(cfg.Listeners, func(l nodeconfig.Listener) bool { return !l.Controller })]

	if first.Protocol != l.Protocol && strings.EqualFold(first.Protocol, protocol) {
		return first, i.Addr
	}
	return l, i.ClientAddr
}

// listenerAddr returns the address at which this process reaches a listener. A certificate has the advertised name.
func listenerAddr(cfg nodeconfig.Config, l nodeconfig.Listener, bound string) string {
	if e, ok := cfg.Advertised[l.Name]; ok && e.Host != "" && e.Port > 0 {
		return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
	}
	if host, port, _ := net.SplitHostPort(bound); strings.Trim(host, "0.:") == "" {
		return net.JoinHostPort("localhost", port)
	}
	return bound
}
