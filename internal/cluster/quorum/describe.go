package quorum

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// state returns the state of the metadata log as DescribeQuorum shows it, with the voters as its nodes.
// Only the leader knows how far the others are.
func (q *Quorum) state() *wire.DescribeQuorumResponse {
	s := q.status.Load()
	p := wire.DescribeQuorumResponsePartitionData{LeaderId: s.leader, LeaderEpoch: s.epoch, HighWatermark: int64(q.commit) + 1}
	progress := q.rn.Status().Progress
	now := time.Now().UnixMilli()
	var nodes []wire.DescribeQuorumResponseNode
	voters := q.members.voters
	if q.members.old != nil {
		voters = q.members.old // the quorum needs them until the change has ended
	}
	for _, v := range voters {
		r := wire.DescribeQuorumResponseReplicaState{ReplicaId: v.ID, ReplicaDirectoryId: v.Directory, LogEndOffset: -1, LastFetchTimestamp: -1, LastCaughtUpTimestamp: -1}
		if p, ok := progress[v.raftID()]; ok && q.leading {
			r.LogEndOffset = int64(p.Match) + 1
			if at, ok := q.seen[v.raftID()]; ok {
				r.LastFetchTimestamp = at.UnixMilli()
			}
			if p.Match >= q.raft.last {
				r.LastCaughtUpTimestamp = r.LastFetchTimestamp
			}
		}
		if v.raftID() == q.self {
			r.LogEndOffset, r.LastFetchTimestamp, r.LastCaughtUpTimestamp = int64(q.raft.last)+1, now, now
		}
		p.CurrentVoters = append(p.CurrentVoters, r)
		n := wire.DescribeQuorumResponseNode{NodeId: v.ID}
		for _, e := range v.Endpoints {
			n.Listeners = append(n.Listeners, wire.DescribeQuorumResponseListener{Name: e.Listener, Host: e.Host, Port: e.Port})
		}
		nodes = append(nodes, n)
	}
	if q.leading {
		for _, o := range q.observers.list(voters, time.Now().Add(-forgetObservers*q.opt.ElectionTimeout)) {
			r := wire.DescribeQuorumResponseReplicaState{ReplicaId: o.id, ReplicaDirectoryId: o.directory, LogEndOffset: o.end, LastFetchTimestamp: o.at.UnixMilli(), LastCaughtUpTimestamp: -1}
			if !o.caughtUpAt.IsZero() {
				r.LastCaughtUpTimestamp = o.caughtUpAt.UnixMilli()
			}
			p.Observers = append(p.Observers, r)
		}
	}
	// Controllers that registered know their addresses better than the list of voters (KIP-919).
	if registered := q.image.Controllers(); len(registered) > 0 {
		nodes = nil
		for _, c := range registered {
			n := wire.DescribeQuorumResponseNode{NodeId: c.ControllerId}
			for _, e := range c.EndPoints {
				n.Listeners = append(n.Listeners, wire.DescribeQuorumResponseListener{Name: e.Name, Host: e.Host, Port: e.Port})
			}
			nodes = append(nodes, n)
		}
	}
	return &wire.DescribeQuorumResponse{Topics: []wire.DescribeQuorumResponseTopicData{{Partitions: []wire.DescribeQuorumResponsePartitionData{p}}}, Nodes: nodes}
}

// describe answers a request with the state. There is one partition to describe, and whoever asks only
// for others learns nothing about the nodes.
func describe(state *wire.DescribeQuorumResponse, about *wire.DescribeQuorumRequest) *wire.DescribeQuorumResponse {
	a := &wire.DescribeQuorumResponse{}
	for _, t := range about.Topics {
		r := wire.DescribeQuorumResponseTopicData{TopicName: t.TopicName}
		for _, p := range t.Partitions {
			if t.TopicName == controller.ClusterMetadataTopic && p.PartitionIndex == 0 {
				r.Partitions = append(r.Partitions, state.Topics[0].Partitions[0])
				a.Nodes = state.Nodes
				continue
			}
			r.Partitions = append(r.Partitions, wire.DescribeQuorumResponsePartitionData{PartitionIndex: p.PartitionIndex, ErrorCode: int16(code.UnknownTopicOrPartition)})
		}
		a.Topics = append(a.Topics, r)
	}
	return a
}

// metrics are the quorum's own metrics.
type metrics struct {
	proposed, snapshots prometheus.Counter
	applied             prometheus.Gauge
	append              prometheus.Histogram
}

// newMetrics registers the metrics, under the names that Strimzi's dashboards use for Kafka's where there are any.
func newMetrics(q *Quorum, r prometheus.Registerer) (*metrics, error) {
	m := &metrics{
		proposed:  prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_raftmetrics_proposed_records_total", Help: "Metadata records that this node proposed."}),
		snapshots: prometheus.NewCounter(prometheus.CounterOpts{Name: "kafka_server_snapshotemitter_snapshots_total", Help: "Snapshots of the metadata that this node wrote."}),
		applied:   prometheus.NewGauge(prometheus.GaugeOpts{Name: "kafka_server_brokermetadatametrics_last_applied_record_offset", Help: "Offset of the last metadata record that was applied."}),
		append: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "kafka_server_raftmetrics_append_seconds", Help: "Time to make an append to the metadata log durable, in seconds.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 4, 9)}),
	}
	if r == nil {
		return m, nil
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
	for i, c := range all {
		if err := r.Register(c); err != nil {
			for _, done := range all[:i] {
				r.Unregister(done)
			}
			return nil, fmt.Errorf("quorum: register metrics: %w", err)
		}
	}
	return m, nil
}

// raftLogger passes raft's messages on to slog. Raft's info is Klamm's debug.
type raftLogger struct{ log *slog.Logger }

func (l raftLogger) Debug(v ...any)                 {}
func (l raftLogger) Debugf(format string, v ...any) {}
func (l raftLogger) Info(v ...any)                  { l.log.Debug("raft", "message", fmt.Sprint(v...)) }
func (l raftLogger) Infof(format string, v ...any)  { l.debugf(format, v...) }
func (l raftLogger) Warning(v ...any) {
	l.log.Warn("raft", "event", "raft", "message", fmt.Sprint(v...))
}
func (l raftLogger) Warningf(format string, v ...any) {
	l.log.Warn("raft", "event", "raft", "message", fmt.Sprintf(format, v...))
}
func (l raftLogger) Error(v ...any) {
	l.log.Error("raft", "event", "raft", "message", fmt.Sprint(v...))
}
func (l raftLogger) Errorf(format string, v ...any) {
	l.log.Error("raft", "event", "raft", "message", fmt.Sprintf(format, v...))
}
func (l raftLogger) Fatal(v ...any)                 { panic(fmt.Sprint(v...)) }
func (l raftLogger) Fatalf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }
func (l raftLogger) Panic(v ...any)                 { panic(fmt.Sprint(v...)) }
func (l raftLogger) Panicf(format string, v ...any) { panic(fmt.Sprintf(format, v...)) }

func (l raftLogger) debugf(format string, v ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) {
		l.log.Debug("raft", "message", fmt.Sprintf(format, v...))
	}
}
