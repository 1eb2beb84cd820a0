package services

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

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

	open func(service.Env) (Service, error)
}

// Instance is a service with open listeners.
type Instance struct {
	Kind    Kind
	Service Service
	Health  *service.Monitor
}

// Open opens the service's listeners. The caller must call Run.
func (c *Config) Open(env service.Env) (*Instance, error) {
	i := &Instance{Kind: c.Kind}
	i.Health = service.NewMonitor(func(ctx context.Context) *service.Problem { return i.Service.Health(ctx) }, env.Logger)
	env.Health = i.Health

	opened, err := c.open(env)
	if err != nil {
		return nil, err
	}
	i.Service = opened

	env.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name:        "klamm_service_healthy",
		Help:        "1 if a service can do its work, else 0.",
		ConstLabels: prometheus.Labels{"service": c.Kind.Name},
	}, i.healthy))
	return i, nil
}

// Run serves and watches the service's health until ctx ends.
func (i *Instance) Run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer stop()

	watching.Go(func() { i.Health.Run(ctx) })
	i.Service.Run(ctx)
}

// Endpoints returns where the service listens. The first is its HTTP API, whose URL may be "".
func (i *Instance) Endpoints() []service.Endpoint {
	endpoints := []service.Endpoint{{Name: i.Kind.Name, Label: i.Kind.Label, URL: i.Service.URL()}}
	if s, ok := i.Service.(interface{ OtherEndpoints() []service.Endpoint }); ok {
		endpoints = append(endpoints, s.OtherEndpoints()...)
	}
	return endpoints
}

func (i *Instance) healthy() float64 {
	if i.Health.Problem() != nil {
		return 0
	}
	return 1
}
