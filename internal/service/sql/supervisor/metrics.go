package supervisor

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/sql/engine"
)

// collector reports the metrics of each query that is not paused.
type collector struct {
	supervisor                           *Supervisor
	up, lag, skipped, failed, restarts   *prometheus.Desc
	late, dropped, warned                *prometheus.Desc
	stateBytes, rowErrors, building, age *prometheus.Desc
}

func newCollector(s *Supervisor) collector {
	desc := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, []string{"query"}, nil)
	}
	return collector{
		supervisor: s,
		up:         desc("klamm_sql_query_up", "1 if a persistent query runs, and 0 if it is in the state ERROR."),
		lag:        desc("klamm_sql_query_lag", "How many offsets a query is behind on this server, or in ERROR on all."),
		skipped:    desc("klamm_sql_query_skipped_records_total", "Records that a persistent query could not read."),
		failed:     desc("klamm_sql_query_failed_expressions_total", "Expressions of a persistent query that have failed and given NULL."),
		restarts:   desc("klamm_sql_query_restarts_total", "How often a persistent query has started again after a failure."),
		late:       desc("klamm_sql_query_late_rows_total", "Rows that reached a persistent query after their windows had closed."),
		dropped:    desc("klamm_sql_query_dropped_rows_total", "Rows that a persistent query could not write or store."),
		warned:     desc("klamm_sql_query_warnings_total", "Records that a persistent query has processed with a warning."),
		stateBytes: desc("klamm_sql_view_state_bytes", "The size of a materialized view's state."),
		rowErrors:  desc("klamm_sql_view_row_errors", "Rows with errors, which keep a materialized view from being read."),
		age:        desc("klamm_sql_view_age_seconds", "For how long a materialized view has lacked changes of its inputs."),
		building:   desc("klamm_sql_view_building", "1 until a materialized view has its first result."),
	}
}

// Describe implements prometheus.Collector.
func (c collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		c.up, c.lag, c.skipped, c.failed, c.restarts, c.late, c.dropped, c.warned,
		c.stateBytes, c.rowErrors, c.building, c.age,
	} {
		out <- d
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(out chan<- prometheus.Metric) {
	latest := map[string]*job{} // a terminated query may still be stopping when its id is used again
	for _, j := range c.supervisor.snapshot() {
		if other := latest[j.query.ID]; other == nil || other.query.Revision < j.query.Revision {
			latest[j.query.ID] = j
		}
	}
	for id, j := range latest {
		state, up := j.state(), 0.0
		if state.State == engine.QueryRunning {
			up = 1
		}
		out <- prometheus.MustNewConstMetric(c.up, prometheus.GaugeValue, up, id)
		if state.Lag != engine.UnknownLag {
			out <- prometheus.MustNewConstMetric(c.lag, prometheus.GaugeValue, float64(state.Lag), id)
		}
		out <- prometheus.MustNewConstMetric(c.skipped, prometheus.CounterValue, float64(state.Skipped), id)
		out <- prometheus.MustNewConstMetric(c.failed, prometheus.CounterValue, float64(state.Failed), id)
		out <- prometheus.MustNewConstMetric(c.restarts, prometheus.CounterValue, float64(j.restarts.Load()), id)
		out <- prometheus.MustNewConstMetric(c.late, prometheus.CounterValue, float64(state.Late), id)
		out <- prometheus.MustNewConstMetric(c.dropped, prometheus.CounterValue, float64(state.Dropped), id)
		out <- prometheus.MustNewConstMetric(c.warned, prometheus.CounterValue, float64(state.Warned), id)
		if j.query.Plan.Sink.Materialized {
			c.collectView(out, id, state)
		}
	}
}

func (c collector) collectView(out chan<- prometheus.Metric, id string, state engine.QueryState) {
	building := 0.0
	if state.Building {
		building = 1
	}

	out <- prometheus.MustNewConstMetric(c.stateBytes, prometheus.GaugeValue, float64(state.StateBytes), id)
	out <- prometheus.MustNewConstMetric(c.rowErrors, prometheus.GaugeValue, float64(state.RowErrors), id)
	out <- prometheus.MustNewConstMetric(c.building, prometheus.GaugeValue, building, id)
	out <- prometheus.MustNewConstMetric(c.age, prometheus.GaugeValue, state.Age.Seconds(), id)
}
