package tier

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// collector exposes the engine's metrics. The gauges of a topic cover the partitions that this broker leads, so their
// sum over all brokers counts each once.
type collector struct {
	engine *Engine

	local, remote, pending, lag, failing *prometheus.Desc
	uploaded, downloaded, errors, cache  *prometheus.Desc
	differs, repairs                     *prometheus.Desc
}

func newCollector(e *Engine) *collector {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("klamm_tier_"+name, help, labels, nil)
	}
	return &collector{
		engine:     e,
		local:      desc("local_bytes", "Bytes of a tiered topic on the disks of its leaders.", "topic"),
		remote:     desc("remote_bytes", "Bytes of a tiered topic in the store.", "topic"),
		pending:    desc("pending_bytes", "Bytes of a tiered topic that are not uploaded yet.", "topic"),
		lag:        desc("upload_lag_seconds", "How long the oldest record that is not uploaded has waited.", "topic"),
		failing:    desc("failing_partitions", "Partitions whose uploads, deletions or reads fail.", "topic"),
		uploaded:   desc("uploaded_bytes_total", "Bytes written to the store."),
		downloaded: desc("downloaded_bytes_total", "Bytes read from the store."),
		errors:     desc("errors_total", "Requests to the store that failed or returned a damaged object."),
		repairs:    desc("repairs_total", "Missing or damaged objects that were uploaded again."),
		cache:      desc("cache_bytes", "Memory that holds uploaded records for consumers."),
		differs:    desc("store_differs", "1 if this broker's store is not the one that the other brokers use."),
	}
}

// Describe implements prometheus.Collector.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.local, c.remote, c.pending, c.lag, c.failing, c.uploaded, c.downloaded, c.errors, c.cache, c.differs, c.repairs,
	} {
		ch <- d
	}
}

// topicTotals sums up the partitions of a topic.
type topicTotals struct {
	local, remote, pending, failing int64
	lag                             time.Duration
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	counter := func(d *prometheus.Desc, value int64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(value))
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}

	store := c.engine.store
	counter(c.uploaded, store.uploaded.Load())
	counter(c.downloaded, store.downloaded.Load())
	counter(c.errors, store.failed.Load())
	counter(c.repairs, store.repaired.Load())
	gauge(c.cache, float64(c.engine.reader.chunks.bytes()))

	differs := 0.0
	if c.engine.marker.agreement.differs.Load() {
		differs = 1
	}
	gauge(c.differs, differs)

	for topic, t := range c.totals() {
		gauge(c.local, float64(t.local), topic)
		gauge(c.remote, float64(t.remote), topic)
		gauge(c.pending, float64(t.pending), topic)
		gauge(c.lag, t.lag.Seconds(), topic)
		gauge(c.failing, float64(t.failing), topic)
	}
}

func (c *collector) totals() map[string]topicTotals {
	all := map[string]topicTotals{}
	for _, p := range c.engine.Status().Partitions {
		t := all[p.Topic]
		t.local += p.LocalBytes
		t.remote += p.RemoteBytes
		t.pending += p.PendingBytes
		if !p.PendingSince.IsZero() {
			t.lag = max(t.lag, c.engine.cfg.Clock.Now().Sub(p.PendingSince))
		}
		if p.Upload != nil || p.Read != nil {
			t.failing++
		}
		all[p.Topic] = t
	}
	return all
}
