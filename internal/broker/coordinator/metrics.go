package coordinator

import (
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/group"
)

// groupMetrics are sums over all shards of groups, under the names that dashboards
// for Apache Kafka use.
type groupMetrics struct {
	groups, offsets prometheus.Gauge
	byState         [group.Unknown][group.Stable + 1]prometheus.Gauge // nil for states that a type does not have
	byType          [group.Unknown]prometheus.Gauge
	commits         prometheus.Counter
	deletions       prometheus.Counter
	expirations     prometheus.Counter
	rebalances      [group.Unknown]prometheus.Counter
	unknown         prometheus.Counter
	loads           prometheus.Histogram
	consumerOffsets atomic.Int64 // see Groups.ConsumerOffsets
}

func newGroupMetrics(r prometheus.Registerer) *groupMetrics {
	gauge := func(name, help string) prometheus.Gauge {
		g := prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help})
		r.MustRegister(g)
		return g
	}
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	const manager = "kafka_coordinator_group_groupmetadatamanager_"
	const coordinator = "kafka_server_group_coordinator_metrics_"
	m := &groupMetrics{
		groups:      gauge(manager+"numgroups", "Groups that this broker coordinates."),
		offsets:     gauge(manager+"numoffsets", "Committed offsets that this broker keeps."),
		commits:     counter(coordinator+"offset_commit_total", "Offsets committed."),
		deletions:   counter(coordinator+"offset_deletion_total", "Offsets deleted by request or with their topic."),
		expirations: counter(coordinator+"offset_expiration_total", "Offsets that expired."),
		rebalances: [group.Unknown]prometheus.Counter{
			group.Classic:  counter(coordinator+"group_completed_rebalance_total", "Rebalances of classic groups completed with an assignment."),
			group.Consumer: counter(coordinator+"consumer_group_rebalance_total", "Times that a member joined a consumer group, or that its subscriptions or topics changed."),
			group.Share:    counter(coordinator+"share_group_rebalance_total", "Times that a member joined a share group, or that its subscriptions or topics changed."),
			group.Streams:  counter(coordinator+"streams_group_rebalance_total", "Times that a member joined a streams group, or that its topology, options or topics changed."),
		},
		unknown: counter("klamm_coordinator_unknown_records_total", "Records of an unknown type read from __consumer_offsets."),
		loads: prometheus.NewHistogram(prometheus.HistogramOpts{Name: coordinator + "partition_load_seconds",
			Help: "Time to load a partition of __consumer_offsets, in seconds.", Buckets: prometheus.ExponentialBuckets(.001, 4, 9)}),
	}
	for _, state := range []group.State{group.Dead, group.Empty, group.PreparingRebalance, group.CompletingRebalance, group.Stable} {
		m.byState[group.Classic][state] = gauge(manager+"numgroups"+strings.ToLower(state.String()), "Classic groups in state "+state.String()+".")
	}
	byType := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: coordinator + "group_count", Help: "Groups of each type."}, []string{"protocol"})
	r.MustRegister(byType)
	for kind := range group.Unknown {
		m.byType[kind] = byType.WithLabelValues(kind.String())
	}
	for kind, states := range map[group.Type][]group.State{
		group.Share:    {group.Dead, group.Empty, group.Stable},
		group.Consumer: {group.Dead, group.Empty, group.Assigning, group.Reconciling, group.Stable},
		group.Streams:  {group.Dead, group.Empty, group.NotReady, group.Assigning, group.Reconciling, group.Stable},
	} {
		byState := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: coordinator + kind.String() + "_group_count",
			Help: "Groups of type " + kind.String() + " in each state."}, []string{"state"})
		r.MustRegister(byState)
		for _, state := range states {
			m.byState[kind][state] = byState.WithLabelValues(strings.ToLower(state.String()))
		}
	}
	r.MustRegister(m.loads)
	return m
}

// groupMeter adds one shard's part to the sums.
type groupMeter struct {
	m    *groupMetrics
	last group.Stats // as it was added
}

func (g *groupMeter) update(m *group.Machine) { g.set(m.Stats()) }

// clear takes the shard out of the gauges; the counters stay.
func (g *groupMeter) clear() {
	now := g.last
	now.Groups, now.Offsets = group.Stats{}.Groups, 0
	now.ConsumerOffsets = 0
	g.set(&now)
}

// set adds what has changed. All shards share the metrics, so the others are left alone.
func (g *groupMeter) set(now *group.Stats) {
	last := &g.last
	if last.Groups != now.Groups {
		for kind := range g.m.byType {
			total := 0
			for state, gauge := range g.m.byState[kind] {
				d := now.Groups[kind][state] - last.Groups[kind][state]
				if total += d; d != 0 && gauge != nil {
					gauge.Add(float64(d))
				}
			}
			g.m.byType[kind].Add(float64(total))
			g.m.groups.Add(float64(total))
		}
		last.Groups = now.Groups
	}
	if now.Offsets != last.Offsets {
		g.m.offsets.Add(float64(now.Offsets - last.Offsets))
		last.Offsets = now.Offsets
	}
	if now.ConsumerOffsets != last.ConsumerOffsets {
		g.m.consumerOffsets.Add(int64(now.ConsumerOffsets - last.ConsumerOffsets))
		last.ConsumerOffsets = now.ConsumerOffsets
	}
	add := func(c prometheus.Counter, last *uint64, now uint64) {
		if now != *last {
			c.Add(float64(now - *last))
			*last = now
		}
	}
	add(g.m.commits, &last.OffsetCommits, now.OffsetCommits)
	add(g.m.deletions, &last.OffsetDeletes, now.OffsetDeletes)
	add(g.m.expirations, &last.OffsetsExpired, now.OffsetsExpired)
	add(g.m.unknown, &last.UnknownRecords, now.UnknownRecords)
	for kind, counter := range g.m.rebalances {
		add(counter, &last.Rebalances[kind], now.Rebalances[kind])
	}
}
