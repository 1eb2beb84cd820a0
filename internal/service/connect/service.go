package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"sync"

	sdk "github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/connect/herder"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// DefaultURL is where a worker listens by default.
const DefaultURL = spec.DefaultURL

// Options configure a Service.
type Options struct {
	// HTTP may have no listeners.
	HTTP service.HTTPOptions
	// Worker is the worker's configuration. The caller merges its Client into service.Env.Client.
	Worker *spec.Worker
	// Mode says how the worker runs.
	Mode herder.Mode
	// Predecessor is for herder.Options.
	Predecessor *herder.Herder
	// AwaitTopic is for herder.Options.
	AwaitTopic func(ctx context.Context, name string) error
}

// Keys returns the keys that ParseOptions reads.
func Keys() service.Keys { return spec.WorkerKeys() }

// ParseOptions reads properties with the names of Java's worker file. Errors put prefix before a key. environ is for the config
// providers, as NAME=value.
func ParseOptions(properties map[string]string, prefix string, environ []string, connectors []sdk.Connector) (o Options, err error) {
	o.Worker, err = spec.ParseWorker(properties, prefix, environ)
	o.Worker.Connectors = connectors
	problems, config := []error{err, checkConnectors(connectors), o.Worker.CheckWarehouse(prefix)}, o.Worker.Config
	if listeners := config.String("listeners"); listeners != "" {
		if o.HTTP.Listeners, err = service.ParseListeners(listeners); err != nil {
			problems = append(problems, fmt.Errorf("%slisteners: %w", prefix, err))
		}
	}
	o.HTTP.SSL = map[string]string{}
	maps.Copy(o.HTTP.SSL, config.Prefixed("listeners.https."))
	o.HTTP.InheritSSL(config.Prefixed("")) // as in Java
	o.HTTP.Login = config.Prefixed("login.")
	for _, key := range slices.Sorted(maps.Keys(o.HTTP.Login)) {
		if err := client.CheckProperty(key); err != nil {
			problems = append(problems, fmt.Errorf("%slogin.%s: %w", prefix, key, err))
		}
	}
	o.HTTP.RequireLogin = config.String("rest.extension.classes") != ""
	return o, errors.Join(problems...)
}

func checkConnectors(connectors []sdk.Connector) error {
	seen := map[string]bool{}
	for _, c := range connectors {
		class := c.Definition().Class
		if _, isSource := c.(sdk.Source); isSource == spec.IsSink(c) {
			return fmt.Errorf("connector %s must implement either connect.Source or connect.Sink", class)
		}
		if class == "" || seen[class] {
			return fmt.Errorf("each connector of this binary needs a class of its own, and one has %q", class)
		}
		seen[class] = true
	}
	return nil
}

// Service is one worker.
type Service struct {
	// Herder carries out requests.
	Herder *herder.Herder

	env     service.Env
	client  *client.Config
	logins  bool
	config  sdk.Config
	http    *service.HTTP // nil without listeners
	exposed bool          // other machines can reach it, so "localhost" would not tell it from other workers
}

// New opens the listeners of a worker. The caller must call Run.
func New(o Options, env service.Env) (s *Service, err error) {
	o.Worker.Client, o.Worker.Secret = env.Client, env.Secret
	s = &Service{env: env, config: o.Worker.Config}
	if s.client, err = client.NewConfig(env.Client, env.Secret); err != nil {
		return nil, err
	}
	s.client.Name = "klamm-connect"
	s.Herder, err = herder.New(herder.Options{
		Worker:      o.Worker,
		Mode:        o.Mode,
		Predecessor: o.Predecessor,
		AwaitTopic:  o.AwaitTopic,
		OnChange:    env.Health.JobsChanged,
		Logger:      env.Logger,
		Metrics:     env.Metrics,
		Memory:      env.Memory,
	})
	if err != nil {
		return nil, err
	}
	for _, warning := range o.Worker.Warnings {
		env.Logger.Warn("a problem in the configuration", "event", "config_warning", "warning", warning)
	}
	if len(o.HTTP.Listeners) == 0 {
		return s, nil
	}
	s.exposed = !client.Loopback(o.HTTP.Listeners[0].Hostname())
	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}
	s.logins = logins != nil
	o.HTTP.OwnMetrics = true
	api := rest.New(s.Herder, o.Worker, logins, env.Logger, env.Metrics)
	if s.http, err = service.Listen("the Connect worker", o.HTTP, env, logins, api); err != nil {
		return nil, err
	}
	return s, nil
}

// URL returns the URL at which this machine reaches the worker, or "" if it has no listeners.
func (s *Service) URL() string {
	if s.http == nil {
		return ""
	}
	return s.http.URL()
}

// ConfigTopic returns the topic that has the worker's connectors.
func (s *Service) ConfigTopic() string { return s.config.String("config.storage.topic") }

// RequiresLogin reports whether users have to log in.
func (s *Service) RequiresLogin() bool { return s.logins }

// Load makes the worker start, and waits until it can run connectors, or knows that it has to wait for a promotion.
func (s *Service) Load(ctx context.Context) error {
	if err := s.Herder.Ready(ctx); !mirrored.IsError(err) {
		return err
	}
	return nil
}

// Health returns why the worker cannot run connectors, or nil. A connector that has failed shows that in its own status.
func (s *Service) Health(ctx context.Context) *service.Problem {
	if err := s.Herder.Health(); statelog.IsTopicError(err) {
		return &service.Problem{Reason: service.UnsafeTopic, Cause: err}
	}
	if _, problem := s.env.Probe(ctx, s.client, ""); problem != nil {
		return problem
	}

	switch err := s.Herder.Health(); {
	case err == nil:
		return nil
	case errors.Is(err, herder.ErrStarting), errors.Is(err, incarnation.ErrRestoring): // its last attempt was too early
		return &service.Problem{Reason: service.Starting}
	default:
		return &service.Problem{Reason: service.NotMember, Cause: err}
	}
}

// Report returns the connectors that have a part on this worker.
func (s *Service) Report() (report reports.Report, used bool) { return s.Herder.Report() }

// Run serves and runs connectors until ctx ends, and then stops them.
func (s *Service) Run(ctx context.Context) {
	herderCtx, stopHerder := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stopHerder() // after the requests, which use it
	wg.Go(func() { s.Herder.Run(herderCtx, s.id()) })
	if s.http != nil {
		s.http.Run(ctx)
	}
	<-ctx.Done()
}

// id returns the host and port that name the worker in statuses.
func (s *Service) id() string {
	u, _ := url.Parse(s.URL()) // it was made from a URL
	host := cmp.Or(s.config.String("rest.advertised.host.name"), u.Hostname(), "localhost")
	if s.exposed && host == "localhost" {
		name, _ := os.Hostname()
		host = cmp.Or(name, host)
	}
	return net.JoinHostPort(host, cmp.Or(s.config.String("rest.advertised.port"), u.Port(), "0"))
}
