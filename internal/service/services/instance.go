package services

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/service"
)

// Config is the valid configuration of one service.
type Config struct {
	Kind Kind
	// HTTP may be changed until Open.
	HTTP *service.HTTPOptions
	// Client holds the client properties among its keys. The caller merges them into service.Env.Client.
	Client map[string]string
	// State is what messages call the topic that Service.Load reads, or "".
	State string

	node string // what reports call the node that it runs beside, or ""
	open func(service.Env) (Service, error)
}

// Instance is a service with open listeners. When its cluster is restored, it stops the service and opens a new one on
// the same sockets, so that nothing remains of what the old one has read or cached.
type Instance struct {
	Kind   Kind
	Health *service.Monitor

	config  *Config
	env     service.Env
	sockets sockets

	life      atomic.Pointer[life]
	restoring atomic.Bool
	failure   atomic.Pointer[error] // why the service cannot be opened again, or nil
}

// Open opens the service's listeners. The caller must call Run.
func (c *Config) Open(env service.Env) (*Instance, error) {
	i := &Instance{Kind: c.Kind, config: c, env: env, sockets: sockets{listen: env.Listen}}
	i.Health = service.NewMonitor(i.check, env.Logger)
	if err := i.open(); err != nil {
		return nil, err
	}

	env.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "klamm_service_healthy",
		Help:        "1 if a service can do its work, else 0.",
		ConstLabels: prometheus.Labels{"service": c.Kind.Name},
	}, i.healthy))
	env.Metrics.MustRegister(newJobMetrics(c.Kind.Name, i.jobs))
	return i, nil
}

// Service returns the current service.
func (i *Instance) Service() Service { return i.life.Load().service }

// Run serves, and watches and reports the service's health, until ctx ends.
func (i *Instance) Run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()
	defer i.sockets.release()

	watching.Go(func() { i.Health.Run(ctx) })
	watching.Go(func() { i.publish(ctx) })
	watching.Go(func() { i.followRestores(ctx) })

	for {
		current := i.life.Load()
		current.run(ctx, i.sockets.keep)
		if !current.isOutdated() || !i.reopen(ctx) {
			return
		}
	}
}

// Prepare calls f with the service. If that fails because of a restore of the cluster, it calls f again. It needs Run.
func (i *Instance) Prepare(ctx context.Context, f func(context.Context, Service) error) error {
	for {
		current := i.life.Load()
		wasRestoring := i.restoring.Load()

		limited, cancel := current.limit(ctx)
		err := f(limited, current.service)
		cancel()

		interrupted := wasRestoring || i.restoring.Load() || current.isOutdated()
		if err == nil || !interrupted || !client.Sleep(ctx, restoreInterval) {
			return err
		}
	}
}

// Endpoints returns where the service listens. The first is its HTTP API, whose URL may be "".
func (i *Instance) Endpoints() []service.Endpoint {
	current := i.Service()
	endpoints := []service.Endpoint{{Name: i.Kind.Name, Label: i.Kind.Label, URL: current.URL()}}
	if s, ok := current.(interface{ OtherEndpoints() []service.Endpoint }); ok {
		endpoints = append(endpoints, s.OtherEndpoints()...)
	}
	return endpoints
}

// open begins the next life.
func (i *Instance) open() (err error) {
	next := newLife(i.env.Metrics)
	env := i.env
	env.Health = i.Health
	env.Listen = i.sockets.Listen
	env.Metrics = next.metrics

	i.sockets.begin()
	next.service, err = i.config.open(env)
	i.sockets.end()
	if err != nil {
		next.metrics.unregisterAll()
		return err
	}

	i.life.Store(next)
	return nil
}

// reopen replaces a service that has stopped. It returns false if ctx ends first.
func (i *Instance) reopen(ctx context.Context) bool {
	i.life.Load().metrics.unregisterAll()
	defer i.failure.Store(nil)

	for ctx.Err() == nil {
		err := i.open()
		if err == nil {
			return true
		}

		i.failure.Store(&err)
		client.Sleep(ctx, restoreInterval)
	}
	return false
}

func (i *Instance) check(ctx context.Context) *service.Problem {
	current := i.life.Load()

	problem := &service.Problem{Reason: service.Starting}
	if !i.restoring.Load() && !current.isOutdated() {
		limited, cancel := current.limit(ctx)
		defer cancel()
		problem = current.service.Health(limited)
	}

	// A restore may have begun during the check.
	switch failure := i.failure.Load(); {
	case failure != nil:
		return &service.Problem{Reason: service.Stopped, Cause: *failure}
	case i.restoring.Load():
		return &service.Problem{Reason: service.Restoring}
	case current.isOutdated():
		return &service.Problem{Reason: service.Starting}
	case problem != nil:
		return &service.Problem{Reason: problem.Reason, Cause: i.withRemedy(problem.Cause)}
	}
	return nil
}

// withRemedy adds the command that grants the service's role to an error about a missing right.
func (i *Instance) withRemedy(err error) error {
	if !errclass.IsDenial(err) || i.Kind.UsersOnly {
		return err
	}

	user := ""
	if config, err := i.clientConfig(); err == nil {
		user = config.User()
	}
	return fmt.Errorf("%w; %s", err, role.Remedy(i.Kind.Name, user))
}

// clientConfig returns how the instance connects for its own requests.
func (i *Instance) clientConfig() (*client.Config, error) {
	config, err := client.NewConfig(i.env.Client, i.env.Secret)
	if err != nil {
		return nil, err
	}

	config.Name = "klamm-" + i.Kind.Name
	if i.env.Dial != nil {
		config.UseDialer(i.env.Dial)
	}
	return config, nil
}

func (i *Instance) healthy() float64 {
	if i.Health.Problem() != nil {
		return 0
	}
	return 1
}
