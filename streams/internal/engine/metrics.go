package engine

import "github.com/prometheus/client_golang/prometheus"

// metrics are the metrics of an instance, as one collector.
type metrics struct {
	processed, restored, commits, restarts prometheus.Counter
	damaged, resets, stalls                prometheus.Counter
	dropped                                *prometheus.CounterVec
	all                                    []prometheus.Collector
}

func newMetrics(application string, b *board) *metrics {
	m := &metrics{}
	opts := func(name, help string) prometheus.Opts {
		return prometheus.Opts{Name: "klamm_streams_" + name, Help: help, ConstLabels: prometheus.Labels{"application": application}}
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts(opts(name, help)))
		m.all = append(m.all, c)
		return c
	}
	gauge := func(name, help string, of func(TaskStatus) int64) {
		m.all = append(m.all, prometheus.NewGaugeFunc(prometheus.GaugeOpts(opts(name, help)), func() (sum float64) {
			b.update(func() {
				for _, entry := range b.tasks {
					sum += float64(of(entry.TaskStatus))
				}
			})
			return sum
		}))
	}
	m.processed = counter("processed_records_total", "Records that tasks have processed, including records from repartition topics.")
	m.restored = counter("restored_records_total", "Records that were applied from changelogs.")
	m.commits = counter("commits_total", "Commits of offsets and state.")
	m.restarts = counter("restarts_total", "Times that a thread went back to its last commit.")
	m.damaged = counter("damaged_state_total",
		"Times that damaged local state was set aside, to be restored from the changelogs.")
	m.resets = counter("offset_resets_total", "Times that a task continued at another offset, because its input had lost records.")
	m.stalls = counter("fetch_stalls_total", "Times that an input or a changelog could not be fetched for several seconds.")
	m.dropped = prometheus.NewCounterVec(prometheus.CounterOpts(opts("dropped_records_total", "Records that were ignored.")), []string{"reason"})
	for _, reason := range []string{"null", "late", "bad"} {
		m.dropped.WithLabelValues(reason) // so that an alert sees the first one as an increase
	}
	gauge("lag_offsets", "How far the tasks are behind the ends of their inputs.", func(t TaskStatus) int64 { return t.Lag })
	gauge("running_tasks", "Active tasks that have their state.", func(t TaskStatus) int64 {
		if t.Running {
			return 1
		}
		return 0
	})
	restoring := prometheus.GaugeOpts(opts("restoring_offsets", "Offsets of changelogs that still have to be restored."))
	m.all = append(m.all, m.dropped, prometheus.NewGaugeFunc(restoring, func() (sum float64) {
		b.update(func() {
			for _, remaining := range b.restoring {
				sum += float64(remaining)
			}
		})
		return sum
	}))
	return m
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range m.all {
		c.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	for _, c := range m.all {
		c.Collect(ch)
	}
}
