package herder

import (
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// metrics describe the jobs on this worker.
type metrics struct {
	h                                           *Herder
	state                                       *prometheus.Desc
	records, skipped, retries, failures, resets *prometheus.CounterVec
	warnings, filtered                          *prometheus.CounterVec
}

func newMetrics(h *Herder, registry prometheus.Registerer) *metrics {
	counter := func(name, help string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"connector", "task"})
		registry.MustRegister(c)
		return c
	}
	m := &metrics{
		h: h,
		state: prometheus.NewDesc("klamm_connect_state", "1 for the state of each connector and task on this worker.",
			[]string{"connector", "task", "state"}, nil),
		records:  counter("klamm_connect_records_total", "Records that a source has committed to Kafka, or a sink has handed to its target."),
		skipped:  counter("klamm_connect_skipped_records_total", "Bad records that were skipped or sent to a dead-letter topic."),
		filtered: counter("klamm_connect_filtered_records_total", "Records that a transform has dropped."),
		retries:  counter("klamm_connect_retries_total", "Attempts that failed because of an outage."),
		failures: counter("klamm_connect_failures_total", "Failures after which a connector or a task was restarted."),
		resets:   counter("klamm_connect_offset_resets_total", "Times that a sink's offset was no longer in its partition."),
		warnings: counter("klamm_connect_warnings_total", "Warnings that a task's target may differ from its source."),
	}
	registry.MustRegister(m)
	return m
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(descriptions chan<- *prometheus.Desc) { descriptions <- m.state }

// Collect implements prometheus.Collector.
func (m *metrics) Collect(collected chan<- prometheus.Metric) {
	var states [][]string
	m.h.mu.Lock()
	for job, r := range m.h.runners {
		if state := r.currentStatus().State; state != "" {
			states = append(states, append(labels(job), string(state)))
		}

		r.mu.Lock()
		for task, status := range r.javaTasks {
			if job := (store.Job{Connector: job.Connector, Task: task}); m.h.runners[job] == nil {
				states = append(states, append(labels(job), string(status.State)))
			}
		}
		r.mu.Unlock()
	}
	m.h.mu.Unlock()
	for _, values := range states {
		collected <- prometheus.MustNewConstMetric(m.state, prometheus.GaugeValue, 1, values...)
	}
}

func (m *metrics) forget(job store.Job) {
	for _, c := range []*prometheus.CounterVec{m.records, m.skipped, m.filtered, m.retries, m.failures, m.resets, m.warnings} {
		c.DeleteLabelValues(labels(job)...)
	}
}

// labels leaves the task empty for a connector.
func labels(job store.Job) []string {
	name := strings.ToValidUTF8(job.Connector, "\uFFFD")
	if !job.IsTask() {
		return []string{name, ""}
	}
	return []string{name, strconv.Itoa(job.Task)}
}
