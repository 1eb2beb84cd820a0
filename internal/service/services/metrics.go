package services

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client/reports"
)

// jobMetrics exports the jobs of a service's report, so that alerts and health have one source. Unlike the published
// report, it needs no permission in the cluster.
type jobMetrics struct {
	jobs func() []reports.Job

	state, group, dropped, rowErrors, lag *prometheus.Desc
}

func newJobMetrics(service string, jobs func() []reports.Job) *jobMetrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		labels = append([]string{"kind", "name"}, labels...)
		return prometheus.NewDesc("klamm_job_"+name, help, labels, prometheus.Labels{"service": service})
	}

	return &jobMetrics{
		jobs:      jobs,
		state:     desc("state", "1 for the state that this instance's part of a job is in.", "state"),
		group:     desc("group", "1 for each group that a job owns, with the job's state.", "state", "consumergroup"),
		dropped:   desc("dropped_records_total", "Records and rows that a job has left out since this instance started it."),
		rowErrors: desc("row_errors", "Rows with errors, which keep a materialized view from being read."),
		lag:       desc("lag_seconds", "How long the oldest record has waited. A view has no series while it is built."),
	}
}

// Describe implements prometheus.Collector.
func (m *jobMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.state, m.group, m.dropped, m.rowErrors, m.lag} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *jobMetrics) Collect(ch chan<- prometheus.Metric) {
	for _, job := range m.jobs() {
		add := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
			labels = append([]string{string(job.Kind), job.Name}, labels...)
			for i, label := range labels {
				labels[i] = strings.ToValidUTF8(label, "\uFFFD") // users choose names, and Prometheus refuses other bytes
			}
			ch <- prometheus.MustNewConstMetric(d, kind, value, labels...)
		}

		add(m.state, prometheus.GaugeValue, 1, string(job.State))
		add(m.dropped, prometheus.CounterValue, float64(job.Dropped))
		for _, group := range job.Groups {
			add(m.group, prometheus.GaugeValue, 1, string(job.State), group)
		}

		if job.View != nil {
			add(m.rowErrors, prometheus.GaugeValue, float64(job.View.RowErrors))
		}
		if isBuilding := job.View != nil && job.View.Building; job.LagMs != reports.UnknownLag && !isBuilding {
			add(m.lag, prometheus.GaugeValue, float64(job.LagMs)/1000)
		}
	}
}

// jobs returns the jobs of the current service.
func (i *Instance) jobs() []reports.Job {
	reporter, ok := i.Service().(Reporter)
	if !ok {
		return nil
	}

	report, _ := reporter.Report()
	return report.Jobs
}
