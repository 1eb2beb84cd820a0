package coordinator

import (
	"context"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// SharesTopic is the topic that keeps the state of share groups.
const SharesTopic = "__share_group_state"

// SharesTopicConfig returns the names and values of the configuration that SharesTopic is created with. segmentBytes is
// share.coordinator.state.topic.segment.bytes.
func SharesTopicConfig(segmentBytes int) [][2]string {
	return [][2]string{
		{"cleanup.policy", "delete"}, // the coordinator deletes what it does not need
		{"retention.ms", "-1"},
		{"compression.type", "producer"},
		{"segment.bytes", strconv.Itoa(segmentBytes)},
	}
}

// Shares coordinates the state of share groups: it runs package sharestate on SharesTopic.
type Shares struct{ *Shards[*sharestate.Machine] }

// NewShares returns a coordinator that does not lead any partition yet.
func NewShares(o sharestate.Options, cfg Config) *Shares {
	m := newShareMetrics(cfg.Registerer)
	return &Shares{newShards(kind[*sharestate.Machine]{
		topic:    SharesTopic,
		shortens: true, // most records only say what has changed, so compaction would lose state
		create:   func() *sharestate.Machine { return sharestate.New(o) },
		meter:    func() meter[*sharestate.Machine] { return &shareMeter{m: m} },
		loads:    m.loads,
		changed: func(delta *metadata.Delta) sharestate.Decision {
			if len(delta.Deleted) == 0 && !delta.Kept {
				return sharestate.Decision{}
			}
			return sharestate.DeletedTopicsChanged()
		},
	}, cfg)}
}

// Decide makes a decision about one partition's state and waits for the result.
func (s *Shares) Decide(ctx context.Context, k sharestate.Key, d sharestate.Decision) sharestate.Result {
	reply, err := s.Call(ctx, k.String(), d)
	if err != nil {
		return sharestate.Result{Err: err}
	}
	return reply.(sharestate.Result)
}

// shareMetrics are sums over all shards of SharesTopic.
type shareMetrics struct {
	partitions prometheus.Gauge
	writes     prometheus.Counter
	loads      prometheus.Histogram
}

func newShareMetrics(r prometheus.Registerer) *shareMetrics {
	m := &shareMetrics{
		partitions: prometheus.NewGauge(prometheus.GaugeOpts{Name: "klamm_share_partitions", Help: "Partitions in share groups whose state this broker keeps."}),
		writes:     prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_share_coordinator_metrics_write_total", Help: "Changes of the state of share groups written."}),
		loads: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "kafka_server_share_coordinator_metrics_partition_load_seconds",
			Help: "Time to load a partition of __share_group_state, in seconds.", Buckets: prometheus.ExponentialBuckets(.001, 4, 9)}),
	}
	r.MustRegister(m.partitions, m.writes, m.loads)
	return m
}

// shareMeter adds one shard's part to the sums.
type shareMeter struct {
	m    *shareMetrics
	last sharestate.Stats // as it was added
}

func (s *shareMeter) update(m *sharestate.Machine) { s.set(m.Stats()) }

// clear takes the shard out of the gauge; the counter stays.
func (s *shareMeter) clear() { s.set(sharestate.Stats{Writes: s.last.Writes}) }

func (s *shareMeter) set(now sharestate.Stats) {
	s.m.partitions.Add(float64(now.Partitions - s.last.Partitions))
	s.m.writes.Add(float64(now.Writes - s.last.Writes))
	s.last = now
}
