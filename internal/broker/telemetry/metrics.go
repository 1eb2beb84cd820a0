package telemetry

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/code"
)

// metrics counts pushes by their result.
type metrics struct {
	pushes, throttled, skipped prometheus.Counter
	failed                     *prometheus.CounterVec // by error
}

// newMetrics registers the metrics of this package; reg may be nil.
func newMetrics(reg prometheus.Registerer, of *Manager) *metrics {
	m := &metrics{
		pushes:    prometheus.NewCounter(prometheus.CounterOpts{Name: "klamm_telemetry_pushes_total", Help: "Metrics pushes accepted from clients."}),
		throttled: prometheus.NewCounter(prometheus.CounterOpts{Name: "klamm_telemetry_throttled_total", Help: "Subscription requests and pushes that arrived before the push interval had passed."}),
		skipped:   prometheus.NewCounter(prometheus.CounterOpts{Name: "klamm_telemetry_skipped_points_total", Help: "Data points that were pushed but not kept: histograms, points without a number, and points over the limits."}),
		failed:    prometheus.NewCounterVec(prometheus.CounterOpts{Name: "klamm_telemetry_refused_total", Help: "Metrics pushes refused, by Kafka's name for the error."}, []string{"error"}),
	}
	if reg == nil {
		return m
	}
	instances := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "klamm_telemetry_instances", Help: "Known client instances."}, func() float64 {
		of.mu.Lock()
		defer of.mu.Unlock()
		return float64(len(of.instances))
	})
	kept := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "klamm_telemetry_series", Help: "Series kept from clients' metrics."}, func() float64 {
		_, series := of.pushed.Size()
		return float64(series)
	})
	reg.MustRegister(m.pushes, m.throttled, m.skipped, m.failed, instances, kept)
	return m
}

// refused counts a refused push.
func (m *metrics) refused(e code.Error) { m.failed.WithLabelValues(strings.ToLower(e.Error())).Inc() }
