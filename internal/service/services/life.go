package services

import (
	"context"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/service"
)

// life is a service from its opening until the process stops or the cluster is restored.
type life struct {
	service Service
	metrics *ownMetrics

	// valid ends when outdate is called.
	valid   context.Context
	outdate context.CancelFunc
}

func newLife(metrics service.Metrics) *life {
	l := &life{metrics: &ownMetrics{Metrics: metrics}}
	l.valid, l.outdate = context.WithCancel(context.Background())
	return l
}

// run runs the service until ctx ends or the life is outdated. In that case, it first calls beforeStop.
func (l *life) run(ctx context.Context, beforeStop func()) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(l.valid, func() {
		beforeStop()
		stop()
	})()

	l.service.Run(ctx)
}

func (l *life) isOutdated() bool { return l.valid.Err() != nil }

// limit returns a context that also ends when the life is outdated, because a service that has stopped never answers.
func (l *life) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	forget := context.AfterFunc(l.valid, cancel)

	return ctx, func() {
		forget()
		cancel()
	}
}

// ownMetrics remembers what a service has registered with MustRegister, so that its successor can register the same.
// Whoever calls Register also calls Unregister.
type ownMetrics struct {
	service.Metrics

	mu         sync.Mutex // guards collectors
	collectors []prometheus.Collector
}

// MustRegister implements prometheus.Registerer.
func (m *ownMetrics) MustRegister(collectors ...prometheus.Collector) {
	m.Metrics.MustRegister(collectors...)

	m.mu.Lock()
	defer m.mu.Unlock()
	m.collectors = append(m.collectors, collectors...)
}

func (m *ownMetrics) unregisterAll() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, c := range m.collectors {
		m.Unregister(c)
	}
	m.collectors = nil
}
