package scheduler

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics have a series for each delay topic.
type metrics struct {
	pending  *prometheus.GaugeVec
	records  *prometheus.CounterVec
	lateness *prometheus.HistogramVec
}

type topicMetrics struct {
	pending  prometheus.Gauge
	records  prometheus.Counter
	lateness prometheus.Observer
}

func newMetrics(r prometheus.Registerer) *metrics {
	labels := []string{"topic"}
	m := &metrics{
		pending: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "klamm_scheduler_pending_records",
			Help: "Records of a delay topic that this scheduler has read and not yet delivered.",
		}, labels),
		records: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "klamm_scheduler_delivered_records_total",
			Help: "Records of a delay topic that this scheduler has delivered.",
		}, labels),
		lateness: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "klamm_scheduler_lateness_seconds",
			Help:    "For each transaction, the time from when its first record was due until the commit.",
			Buckets: []float64{.01, .1, .25, .5, 1, 5, 30, 300},
		}, labels),
	}

	r.MustRegister(m.pending, m.records, m.lateness)
	return m
}

func (m *metrics) of(topic string) *topicMetrics {
	return &topicMetrics{
		pending:  m.pending.WithLabelValues(topic),
		records:  m.records.WithLabelValues(topic),
		lateness: m.lateness.WithLabelValues(topic),
	}
}

func (m *metrics) forget(topic string) {
	m.pending.DeleteLabelValues(topic)
	m.records.DeleteLabelValues(topic)
	m.lateness.DeleteLabelValues(topic)
}

func (m *topicMetrics) delivered(records int, late time.Duration) {
	m.records.Add(float64(records))
	m.lateness.Observe(late.Seconds())
}
