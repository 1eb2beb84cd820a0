package restorepoint

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics reads the engine at each scrape.
type metrics struct {
	engine *Engine

	newest, unsaved, late, hold, uploaded, restoring *prometheus.Desc
}

func newMetrics(e *Engine) *metrics {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("klamm_backup_"+name, help, nil, nil)
	}

	return &metrics{
		engine:    e,
		newest:    desc("newest_timestamp_seconds", "When the newest complete restore point was taken."),
		unsaved:   desc("unsaved_seconds", "For how long there may have been changes that no restore point has."),
		late:      desc("late", "1 if the next restore point is overdue."),
		hold:      desc("hold_seconds", "How long acknowledgements waited for the newest restore point."),
		uploaded:  desc("uploaded_bytes_total", "Bytes that this broker has written to the store for restore points."),
		restoring: desc("restoring", "1 while the cluster or a topic is being restored from a point."),
	}
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.newest, m.unsaved, m.late, m.hold, m.uploaded, m.restoring} {
		ch <- d
	}
}

// Collect implements prometheus.Collector. Only the checkpointer knows about the points.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value)
	}
	flag := map[bool]float64{true: 1}

	e, image := m.engine, m.engine.image()
	ch <- prometheus.MustNewConstMetric(m.uploaded, prometheus.CounterValue, float64(e.uploaded.Load()))
	gauge(m.restoring, flag[image.Backup().Job != nil])
	if !e.checkpointer.isElected(image) {
		return
	}

	s := e.checkpointer.tracker.status(e, time.Now())
	if s.Off == "" {
		gauge(m.unsaved, float64(s.UnsavedMs)/1e3)
		gauge(m.late, flag[s.Late != ""])
	}
	if s.Newest != nil {
		gauge(m.newest, float64(s.Newest.TakenAt.UnixMilli())/1e3)
		gauge(m.hold, float64(s.Newest.HoldMicros)/1e6)
	}
}
