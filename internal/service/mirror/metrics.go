package mirror

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/client/mirrors"
)

// metrics count what this instance copies, and show the status of the mirrors whose reconciler it has.
type metrics struct {
	bytes, records, skipped *prometheus.CounterVec

	describe                                  func() []*mirrors.Description
	state, lag, age, groupState, problemCount *prometheus.Desc
	groupAge, loses, repeats, missing, atRisk *prometheus.Desc
}

// counters are those of one mirror.
type counters struct{ bytes, records, skipped prometheus.Counter }

func newMetrics(r prometheus.Registerer, describe func() []*mirrors.Description) *metrics {
	counter := func(name, help string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"mirror"})
	}
	gauge := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(name, help, append([]string{"mirror"}, labels...), nil)
	}

	m := &metrics{
		bytes:   counter("klamm_mirror_copied_bytes_total", "Bytes of batches that this instance has copied."),
		records: counter("klamm_mirror_copied_records_total", "Records that this instance has copied."),
		skipped: counter("klamm_mirror_skipped_offsets_total",
			"Offsets that the original deleted before the first copy reached them, or because they were finished."),

		describe: describe,
		state: gauge("klamm_mirror_partition_state", "1 for the state that a mirror's partition is in.", "topic", "partition",
			"state"),
		lag: gauge("klamm_mirror_lag_offsets", "Offsets of a partition that are not copied yet, if known.", "topic",
			"partition"),
		age: gauge("klamm_mirror_lag_seconds", "At most how long ago the original had only what is copied of a partition.",
			"topic", "partition"),
		groupState: gauge("klamm_mirror_group_state", "1 for the state that a group is in. It can move when that is ready.",
			"group", "state"),
		problemCount: gauge("klamm_mirror_problems", "Problems of a mirror that somebody should act on."),

		groupAge: gauge("klamm_mirror_group_offsets_age_seconds", "Age of a group's copied offsets; 0 while they are the latest.",
			"group"),
		loses:   gauge("klamm_mirror_failover_loss_seconds", "At most how many seconds of records a failover would lose now."),
		repeats: gauge("klamm_mirror_failover_repeat_seconds", "At most how many seconds of work a group would repeat after it."),
		missing: gauge("klamm_mirror_failover_missing", "Topics, groups or users that a failover would lack.", "kind"),
		atRisk: gauge("klamm_mirror_failover_at_risk",
			"1 if records or offsets are more than five minutes behind, or users are missing."),
	}

	r.MustRegister(m.bytes, m.records, m.skipped, m)
	return m
}

// Describe implements prometheus.Collector.
func (m *metrics) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		m.state, m.lag, m.age, m.groupState, m.problemCount, m.groupAge, m.loses, m.repeats, m.missing, m.atRisk,
	} {
		descriptions <- d
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(samples chan<- prometheus.Metric) {
	for _, d := range m.describe() {
		send := func(desc *prometheus.Desc, value int64, labels ...string) {
			labels = append([]string{d.Name}, labels...)
			if sample, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, float64(value), labels...); err == nil {
				samples <- sample // a group's name may not be UTF-8
			}
		}

		send(m.problemCount, int64(len(d.Problems())))
		for _, g := range d.Groups {
			send(m.groupState, 1, g.Name, g.State)
			send(m.groupAge, g.AgeSeconds, g.Name)
		}

		if v := d.Failover; v != nil {
			send(m.loses, v.Loses.Seconds)
			send(m.repeats, v.Repeats.Seconds)
			send(m.missing, int64(len(v.MissingTopics)), "topic")
			send(m.missing, int64(len(v.MissingGroups)), "group")
			send(m.missing, int64(len(v.MissingUsers)), "user")

			var atRisk int64
			if v.AtRisk {
				atRisk = 1
			}
			send(m.atRisk, atRisk)
		}

		for _, t := range d.Topics {
			for _, p := range t.Partitions {
				index := strconv.Itoa(int(p.Partition))
				send(m.state, 1, t.Name, index, p.State)
				send(m.age, p.Seconds, t.Name, index)
				if p.Offsets != nil {
					send(m.lag, *p.Offsets, t.Name, index)
				}
			}
		}
	}
}

func (m *metrics) of(mirror string) counters {
	return counters{m.bytes.WithLabelValues(mirror), m.records.WithLabelValues(mirror), m.skipped.WithLabelValues(mirror)}
}

func (m *metrics) forget(mirror string) {
	for _, counter := range []*prometheus.CounterVec{m.bytes, m.records, m.skipped} {
		counter.DeleteLabelValues(mirror)
	}
}

func (c counters) copied(bytes, records int) {
	c.bytes.Add(float64(bytes))
	c.records.Add(float64(records))
}

func (c counters) skip(offsets int64) { c.skipped.Add(float64(offsets)) }
