package delivery

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/share"
)

// metrics count what share groups do on this broker.
type metrics struct {
	delivered, redelivered, letters prometheus.Counter
	expiredJobs                     prometheus.Counter
	dropped, expired                prometheus.Counter
	acks                            [share.Renew + 1]prometheus.Counter // by type
}

func newMetrics(s *Set, r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
	}
	m := &metrics{
		delivered:   counter("klamm_share_records_delivered_total", "Records that members of share groups got, each time they did."),
		redelivered: counter("klamm_share_records_redelivered_total", "Records that members of share groups got again."),
		letters:     counter("klamm_share_dead_letters_total", "Records that were written to dead letter topics."),
		dropped:     counter("klamm_share_records_dropped_total", "Records that were delivered too often, and have no dead letter."),
		expired:     counter("klamm_share_locks_expired_total", "Jobs of queues that lost their lock while their worker lived."),
		expiredJobs: counter("klamm_share_jobs_expired_total", "Jobs of queues that are dead because they have expired."),
	}
	acks := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "klamm_share_acknowledgements_total", Help: "Records that members of share groups acknowledged, by type."}, []string{"type"})
	for t, name := range map[int]string{share.Gap: "gap", share.Accept: "accept", share.Release: "release", share.Reject: "reject", share.Renew: "renew"} {
		m.acks[t] = acks.WithLabelValues(name)
	}
	r.MustRegister(m.delivered, m.redelivered, m.letters, acks, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "klamm_share_partitions_open",
		Help: "Partitions that share groups read from this broker, counted for each group.",
	}, func() float64 {
		s.mu.Lock()
		defer s.mu.Unlock()
		return float64(len(s.partitions))
	}))
	r.MustRegister(
		m.dropped, m.expired, m.expiredJobs,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "klamm_share_records_waiting", Help: "Records that wait for their delay, their key's turn or a member.",
		}, func() float64 { records, _ := s.waiting(); return float64(records) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "klamm_share_partitions_blocked",
			Help: "Partitions that deliver no later records because too many wait, counted for each group.",
		}, func() float64 { _, blocked := s.waiting(); return float64(blocked) }))
	return m
}

// waiting returns how many records wait in all share partitions, and how many of those are blocked by that.
func (s *Set) waiting() (records, blocked int) {
	for _, p := range s.matching(func(*Partition) bool { return true }) {
		n, full := p.waiting()
		records += n
		if full {
			blocked++
		}
	}
	return records, blocked
}

// got counts records that a member has acquired.
func (m *metrics) got(list []share.Acquisition) {
	for _, a := range list {
		n := float64(a.Last - a.First + 1)
		if m.delivered.Add(n); a.Deliveries > 1 {
			m.redelivered.Add(n)
		}
	}
}

// answered counts acknowledgements.
func (m *metrics) answered(acks share.Acks) {
	for _, a := range acks {
		n := a.LastOffset - a.FirstOffset + 1
		if len(a.AcknowledgeTypes) == 1 {
			m.acks[a.AcknowledgeTypes[0]].Add(float64(n))
			continue
		}
		for _, t := range a.AcknowledgeTypes {
			m.acks[t].Inc()
		}
	}
}
