// Package registry is a schema registry with Confluent's REST API. Package catalog has its state and rules; this one has the
// routes, the rights and the connection to the topic.
package registry

import (
	"context"
	"log/slog"
	"net/http"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service"
	"github.com/klamm/klamm/internal/service/access"
	"github.com/klamm/klamm/internal/service/registry/catalog"
)

// stakes tells an operator what the loss of the topic means.
const stakes = "the ids in existing records go to other schemas, " +
	"so first save GET /schemas?deleted=true from a registry that still runs"

// Registry is one instance of the registry. It connects to the cluster on its first request.
type Registry struct {
	o        Options
	env      service.Env
	client   *client.Config
	logger   *slog.Logger
	memory   *budget.Pool     // nil if there is no limit
	catalog  *catalog.Catalog // guarded by log
	log      *statelog.Log
	logins   *access.Logins // nil if anybody may do everything
	mux      *http.ServeMux
	origins  http.CrossOriginProtection
	bodies   chan struct{}
	http     *service.HTTP
	requests *prometheus.CounterVec
}

// New opens the listeners of a registry. The caller must call Run.
func New(o Options, env service.Env) (*Registry, error) {
	config, err := client.NewConfig(env.Client, env.Secret)
	if err != nil {
		return nil, err
	}
	config.Name = "klamm-registry"
	if env.Dial != nil {
		config.UseDialer(env.Dial)
	}
	r := &Registry{
		o:       o,
		env:     env,
		client:  config,
		logger:  env.Logger,
		memory:  env.Memory,
		catalog: catalog.New(o.Level),
		bodies:  make(chan struct{}, maxBodies),
	}
	r.log = statelog.New(statelog.Options{
		Client:            config,
		Topic:             o.Topic,
		Stakes:            stakes,
		ReplicationFactor: o.ReplicationFactor,
		MaxRecordBytes:    maxRecordBytes,
		Logger:            env.Logger,
	}, r.catalog)
	if r.logins, err = o.HTTP.Logins(env); err != nil {
		return nil, err
	}
	r.registerMetrics(env.Metrics)
	r.mux = r.routes(env.Metrics)
	o.HTTP.OwnMetrics = true
	if r.http, err = service.Listen("the schema registry", o.HTTP, env, r.logins, r); err != nil {
		return nil, err
	}
	for _, warning := range o.Warnings {
		env.Logger.Warn("a problem in the configuration", "event", "config_warning", "warning", warning)
	}
	return r, nil
}

// URL returns the URL at which this machine reaches the registry.
func (r *Registry) URL() string { return r.http.URL() }

// RequiresLogin reports whether clients have to log in.
func (r *Registry) RequiresLogin() bool { return r.logins != nil }

// Load reads the topic, which the first request does otherwise.
func (r *Registry) Load(ctx context.Context) error { return r.log.Sync(ctx) }

// Health returns why the registry cannot serve current schemas or accept new ones, or nil.
func (r *Registry) Health(ctx context.Context) *service.Problem {
	return r.env.CheckState(ctx, r.client, r.o.Topic, r.log)
}

// Report has no jobs, so it only shows that the registry is alive and healthy.
func (r *Registry) Report() (report reports.Report, used bool) {
	return reports.Report{StateTopic: r.o.Topic}, r.log.Used()
}

// Run serves until ctx ends.
func (r *Registry) Run(ctx context.Context) {
	logCtx, stopLog := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stopLog() // after the requests, which use it
	wg.Go(func() { r.log.Run(logCtx) })
	r.http.Run(ctx)
}

func (r *Registry) registerMetrics(metrics prometheus.Registerer) {
	r.requests = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "klamm_registry_requests_total", Help: "Requests to the schema registry, by route and HTTP status.",
	}, []string{"route", "status"})
	gauge := func(name, help string, value func(subjects, schemas int) int) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() (n float64) {
			r.log.View(func() { n = float64(value(r.catalog.Size())) })
			return n
		})
	}
	metrics.MustRegister(
		r.requests,
		gauge("klamm_registry_subjects", "Subjects in the schema registry, including soft-deleted ones.", func(n, _ int) int { return n }),
		gauge("klamm_registry_schemas", "Schema ids in the schema registry.", func(_, n int) int { return n }),
	)
}
