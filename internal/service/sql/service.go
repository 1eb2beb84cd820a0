package sql

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"sync"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/sql/rest"
	"github.com/klamm/klamm/internal/service/sql/supervisor"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

// defaultReplicas is for the command topic. A cluster with fewer brokers gets one replica on each.
const defaultReplicas = 3

// Service is one SQL server.
type Service struct {
	o        Options
	env      service.Env
	config   *client.Config // of the service's own user
	logins   *access.Logins // nil if anybody may use it
	http     *service.HTTP
	postgres *postgres // nil if it is turned off

	log         *statelog.Log
	engine      func() *engine.Engine // built on first use, so that an unused server takes little memory
	connections *connections
	supervisor  *supervisor.Supervisor
	faults      *processingLog
}

// New opens the listeners of a server. The caller must call Run.
func New(o Options, env service.Env) (s *Service, err error) {
	o.fitInto(env.Memory)
	s = &Service{env: env}
	if s.config, err = client.NewConfig(env.Client, env.Secret); err != nil {
		return nil, err
	}
	s.config.Name = "klamm-sql"
	if env.Dial != nil {
		s.config.UseDialer(env.Dial)
	}
	if s.logins, err = o.logins(env); err != nil {
		return nil, err
	}
	registry, err := openRegistry(s.config, o.Registry)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeyRegistryURL, err)
	}
	for _, warning := range o.Warnings {
		env.Logger.Warn("a problem in the configuration", "event", "config_warning", "warning", warning)
	}
	s.connections = &connections{registry: o.Registry, open: map[*client.Config]*connection{}}
	s.faults = newProcessingLog(s.config, o, env)
	o.Engine.Store, s.log = catalog.Open(s.config, o.Engine.ServiceID, cmp.Or(o.ReplicationFactor, defaultReplicas), env.Logger)
	s.o, s.engine = o, sync.OnceValue(func() *engine.Engine {
		s.supervisor.Serve(&o.Engine)
		o.Engine.Peers = &peers{service: s, known: map[string]peer{}}
		o.Engine.OnFault = s.faults.add
		o.Engine.SpillDir = cmp.Or(o.Engine.SpillDir, s.stateDir())
		o.Engine.ProcessingLog.Topic, o.Engine.ProcessingLog.CreateTopic = o.ProcessingLog, s.faults.createTopic
		if o.HidesProcessingLog {
			o.Engine.ProcessingLog.Stream = ""
		}
		return engine.New(o.Engine)
	})
	if s.postgres, err = s.listenPostgres(); err != nil {
		return nil, err
	}
	if s.http, err = service.Listen("the SQL server", o.HTTP, env, s.logins, rest.New(s, o.Engine.ServiceID, env.Metrics)); err != nil {
		if s.postgres != nil {
			_ = s.postgres.listener.Close()
		}
		return nil, err
	}
	s.supervisor = supervisor.New(supervisor.Options{
		Client: s.config, Registry: registryOf(registry), StateDir: s.stateDir(), MemoryBytes: o.PersistentMemoryBytes,
		Store: o.Engine.Store, ReplicationFactor: o.ReplicationFactor, Logger: env.Logger, Metrics: env.Metrics,
		OnChange: env.Health.JobsChanged, URL: s.AdvertisedURL(),
	})
	return s, nil
}

// stateDir returns "" for state in memory. The default has the port in it, so that servers can share a machine.
func (s *Service) stateDir() string {
	if s.o.InMemory {
		return ""
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	u, _ := url.Parse(s.URL()) // it was made from a URL
	return cmp.Or(s.o.StateDir, filepath.Join(cache, "klamm-sql", u.Port()))
}

// URL returns the URL at which this machine reaches the REST API.
func (s *Service) URL() string { return s.http.URL() }

// RequiresLogin reports whether users have to log in.
func (s *Service) RequiresLogin() bool { return s.logins != nil }

// Load returns once the server has read the command topic. It needs Run.
func (s *Service) Load(ctx context.Context) error { return s.log.Sync(ctx) }

// Health returns why the server cannot carry out statements, or nil.
func (s *Service) Health(ctx context.Context) *service.Problem {
	return s.env.CheckState(ctx, s.config, s.CommandTopic(), s.log)
}

// OtherEndpoints returns the address of the Postgres protocol.
func (s *Service) OtherEndpoints() []service.Endpoint {
	return []service.Endpoint{{Name: "postgres", Label: "psql", URL: s.PostgresURL()}}
}

// Run serves and runs persistent queries until ctx ends, and then stops them.
func (s *Service) Run(ctx context.Context) {
	// The command topic and the processing log outlast everything that uses them.
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	var logs, users sync.WaitGroup
	logs.Go(func() { s.log.Run(background) })
	logs.Go(func() { s.faults.run(background) })

	users.Go(func() { s.http.Run(ctx) })
	if p := s.postgres; p != nil {
		users.Go(func() { p.server.Serve(ctx, p.listener) })
	}
	users.Go(func() {
		if s.awaitUse(ctx) {
			s.supervisor.Run(ctx, s.engine())
		}
	})
	users.Wait()

	stop()
	logs.Wait()
	s.supervisor.Close()
	s.connections.close()
}

// awaitUse returns true when the catalog may have something in it, and false when ctx ends.
func (s *Service) awaitUse(ctx context.Context) bool {
	return s.o.AwaitTopic == nil || s.o.AwaitTopic(ctx, catalog.Topic(s.o.Engine.ServiceID)) == nil
}
