package node

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/team"
)

// teamMetrics shows what teams use of this broker, next to their limits. The sum of a usage over all brokers is what counts
// against the limit.
type teamMetrics struct {
	teams                                       *teams
	limit, usage, share, bytes, waited, refused *prometheus.Desc
}

func newTeamMetrics(t *teams) *teamMetrics {
	desc := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc("klamm_team_"+name, help, append([]string{"team"}, labels...), nil)
	}
	return &teamMetrics{
		teams:   t,
		limit:   desc("limit", "A limit of a team, for the whole cluster.", "resource"),
		usage:   desc("usage", "This broker's part of what counts against a limit of a team.", "resource"),
		share:   desc("share", "This broker's share of a team's rate, in bytes per second.", "resource"),
		bytes:   desc("bytes_total", "Bytes that a team has produced or consumed.", "resource"),
		waited:  desc("throttle_seconds_total", "How long a team's clients were told to wait.", "resource"),
		refused: desc("refused_batches_total", "Batches refused because their team was out of storage."),
	}
}

// Describe implements prometheus.Collector.
func (m *teamMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.limit, m.usage, m.share, m.bytes, m.waited, m.refused} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *teamMetrics) Collect(ch chan<- prometheus.Metric) {
	var all []prometheus.Metric
	m.teams.mu.Lock()
	for _, s := range m.teams.states {
		all = append(all, m.ofTeam(s)...)
	}
	m.teams.mu.Unlock()

	for _, metric := range all {
		ch <- metric
	}
}

// ofTeam returns the metrics of one team. The lock of teams is held.
func (m *teamMetrics) ofTeam(s *teamState) (list []prometheus.Metric) {
	add := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
		list = append(list, prometheus.MustNewConstMetric(d, kind, value, append([]string{s.Name}, labels...)...))
	}
	use := func(resource string, usage, limit float64) {
		add(m.usage, prometheus.GaugeValue, usage, resource)
		if limit > 0 {
			add(m.limit, prometheus.GaugeValue, limit, resource)
		}
	}

	for d := range team.Directions {
		bucket := &s.meter.Buckets[d]
		bytes, waited := bucket.Totals()
		use(d.String(), s.demands[d].Rate, s.Rate(d))
		add(m.bytes, prometheus.CounterValue, float64(bytes), d.String())
		add(m.waited, prometheus.CounterValue, waited.Seconds(), d.String())
		if share := bucket.Share(); share > 0 {
			add(m.share, prometheus.GaugeValue, share, d.String())
		}
	}

	var stored int64
	for l, size := range s.sizes {
		stored += size * l.copies
		if tier := m.teams.image.Tier(metadata.PartitionID{Topic: l.topic, Index: l.index}); tier != nil {
			stored += tier.Bytes
		}
	}
	use("storage", float64(stored), float64(s.Storage))
	use("partitions", float64(len(s.sizes)), float64(s.Partitions))
	add(m.refused, prometheus.CounterValue, float64(s.meter.Refused()))
	return list
}
