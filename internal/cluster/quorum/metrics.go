package quorum

import (
	"fmt"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/klamm/klamm/internal/cluster/controller"
)

// metrics are the quorum's own metrics.
type metrics struct {
	proposed, snapshots prometheus.Counter
	applied             prometheus.Gauge
	append              prometheus.Histogram
}

// newMetrics creates the metrics, under the names that Strimzi's dashboards use for Kafka's where there are any.
func newMetrics() *metrics {
	return &metrics{
		proposed:  prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_raftmetrics_proposed_records_total", Help: "Metadata records that this node proposed."}),
		snapshots: prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_snapshotemitter_snapshots_total", Help: "Snapshots of the metadata that this node wrote."}),
		applied:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "kafka_server_brokermetadatametrics_last_applied_record_offset", Help: "Offset of the last metadata record that was applied."}),
		append: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "kafka_server_raftmetrics_append_seconds", Help: "Time to make an append to the metadata log durable, in seconds.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9)}),
	}
}

// register registers the metrics, and gauges that read q. r may be nil.
func (m *metrics) register(q *Quorum, r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	all := []prometheus.Collector{m.proposed, m.snapshots, m.applied, m.append, newRaftCollector(q, m)}
	gauge := func(name, help string, value func() int) {
		all = append(all, prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) }))
	}
	gauge("kafka_controller_kafkacontroller_activecontrollercount", "1 on the active controller, 0 elsewhere.", func() int {
		if q.Leading() {
			return 1
		}
		return 0
	})
	gauge("kafka_controller_kafkacontroller_globaltopiccount", "Topics in the cluster.", func() int { return q.opt.Feed.Image().NumTopics() })
	gauge("kafka_controller_kafkacontroller_globalpartitioncount", "Partitions in the cluster.", func() int { return q.opt.Feed.Image().NumPartitions() })
	gauge("kafka_controller_kafkacontroller_activebrokercount", "Brokers that are registered and not fenced.", func() int { return q.opt.Feed.Image().NumActive() })
	gauge("kafka_controller_kafkacontroller_fencedbrokercount", "Brokers that are registered and fenced.", func() int {
		i := q.opt.Feed.Image()
		return len(i.Brokers()) - i.NumActive()
	})
	gauge("kafka_controller_kafkacontroller_offlinepartitionscount", "Partitions without a leader.", func() (n int) {
		for t := range q.opt.Feed.Image().Topics() {
			for i := range t.Partitions {
				if t.Partitions[i].Leader < 0 {
					n++
				}
			}
		}
		return n
	})
	gauge("klamm_controller_slow_disks", "Disks that are set aside because they are slow. 0 except on the active controller.",
		func() int { return len(q.disksAside()) })
	gauge("klamm_controller_slow_disk_partitions", "Partitions with fewer copies in sync because a slow disk is set aside.",
		func() int { return controller.PartitionsAside(q.opt.Feed.Image(), q.disksAside()) })
	for i, c := range all {
		if err := r.Register(c); err != nil {
			for _, done := range all[:i] {
				r.Unregister(done)
			}
			return fmt.Errorf("quorum: register metrics: %w", err)
		}
	}
	return nil
}

// rateWindow is the shortest time over which rates and averages are taken.
const rateWindow = 30 * time.Second

// raftCollector exports raft's state under the names that Strimzi's KRaft dashboard queries.
type raftCollector struct {
	q *Quorum
	m *metrics

	leader, vote, epoch, watermark, end    *prometheus.Desc
	appendRate, fetchRate, commit          *prometheus.Desc
	incoming, outgoing, request, responses *prometheus.Desc

	mu     sync.Mutex // guards the windows
	append window     // records that were proposed
	writes window     // appends that were made durable
	took   window     // seconds that these took
}

func newRaftCollector(q *Quorum, m *metrics) *raftCollector {
	raft := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_server_raftmetrics_"+name, help, nil, nil)
	}
	channel := func(name, help string) *prometheus.Desc {
		return prometheus.NewDesc("kafka_server_raftchannelmetrics_"+name, help+". Always 0 with a single voter.", nil, nil)
	}
	return &raftCollector{
		q:          q,
		m:          m,
		leader:     raft("current_leader", "Id of the metadata log's leader, or -1 if it is unknown."),
		vote:       raft("current_vote", "This node's id while it leads the metadata log, otherwise -1."),
		epoch:      raft("current_epoch", "Epoch of the metadata log's leader."),
		watermark:  raft("high_watermark", "Offset after the last metadata record that is committed and applied."),
		end:        raft("log_end_offset", "Offset after the last record of the metadata log."),
		appendRate: raft("append_records_rate", "Metadata records per second that this node proposed, averaged over at least 30 s."),
		fetchRate:  raft("fetch_records_rate", "Metadata records per second that this node fetched from the leader."),
		commit:     raft("commit_latency_avg", "Average time to make an append to the metadata log durable, in milliseconds, over at least 30 s."),
		incoming:   channel("incoming_byte_total", "Bytes received from other voters"),
		outgoing:   channel("outgoing_byte_total", "Bytes sent to other voters"),
		request:    channel("request_total", "Requests sent to other voters"),
		responses:  channel("response_total", "Responses received from other voters"),
	}
}

// Describe implements prometheus.Collector.
func (c *raftCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{c.leader, c.vote, c.epoch, c.watermark, c.end, c.appendRate, c.fetchRate, c.commit,
		c.incoming, c.outgoing, c.request, c.responses} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c *raftCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v)
	}
	leader, epoch, known := c.q.Leader()
	if !known {
		leader = -1
	}
	vote := int32(-1)
	if c.q.Leading() {
		vote = c.q.opt.NodeID
	}
	applied, _ := c.q.opt.Feed.Image().Offset()
	_, end := c.q.opt.Log.Bounds()
	gauge(c.leader, float64(leader))
	gauge(c.vote, float64(vote))
	gauge(c.epoch, float64(epoch))
	gauge(c.watermark, float64(applied+1))
	gauge(c.end, float64(end))
	gauge(c.fetchRate, 0)
	for _, d := range []*prometheus.Desc{c.incoming, c.outgoing, c.request, c.responses} {
		to <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, 0)
	}
	var proposed, appends dto.Metric
	if c.m.proposed.Write(&proposed) != nil || c.m.append.Write(&appends) != nil {
		return // cannot happen
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	records, took := c.append.since(now, proposed.GetCounter().GetValue())
	writes, _ := c.writes.since(now, float64(appends.GetHistogram().GetSampleCount()))
	seconds, _ := c.took.since(now, appends.GetHistogram().GetSampleSum())
	gauge(c.appendRate, records/took.Seconds())
	gauge(c.commit, 1000*seconds/max(1, writes))
}

// window remembers what a counter was some time ago.
type window struct {
	at, newer         time.Time
	value, newerValue float64
}

// since returns how much the counter has grown, and in what time: at least rateWindow, once the window is that old.
func (w *window) since(now time.Time, value float64) (growth float64, took time.Duration) {
	switch {
	case w.at.IsZero():
		w.at, w.newer = now.Add(-rateWindow), now // as if the process had started then
		w.newerValue = value
	case now.Sub(w.newer) >= rateWindow:
		w.at, w.value = w.newer, w.newerValue
		w.newer, w.newerValue = now, value
	}
	return value - w.value, max(now.Sub(w.at), time.Millisecond)
}
