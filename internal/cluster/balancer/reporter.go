package balancer

import (
	"log/slog"
	"strconv"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
)

// reporter tells operators what the balancer does, in the log and in metrics. It implements prometheus.Collector.
type reporter struct {
	log *slog.Logger

	mu       sync.Mutex        // guards the fields below
	status   *balancing.Status // nil unless this node is the active controller
	took     time.Duration
	started  map[placement.Goal]int
	canceled int
}

func newReporter(log *slog.Logger) *reporter {
	return &reporter{log: log, started: map[placement.Goal]int{}}
}

// noteRound logs and counts what a finished round has started and canceled.
func (j *reporter) noteRound(r *Round) {
	j.mu.Lock()
	defer j.mu.Unlock()

	for _, c := range r.Cancellations {
		j.canceled++
		j.log.Info("canceled a move", "event", "balancer_move_canceled", "topic", c.Topic, "partition", c.ID, "reason", c.Reason)
	}
	for _, m := range r.Moves {
		j.started[m.Goal]++
		j.log.Info("moving a partition", "event", "balancer_move", "topic", m.Topic, "partition", m.ID,
			"from", m.From, "to", m.To, "bytes", m.Copied(), "goal", m.Goal, "reason", m.Reason)
	}
	for _, m := range r.DirMoves {
		j.started[placement.Disks]++
		j.log.Info("moving a replica to another log directory", "event", "balancer_move", "topic", m.Topic, "partition", m.ID,
			"broker", m.Broker, "directory", r.Path(m), "goal", placement.Disks, "reason", m.Reason)
	}
}

// publish replaces the status, and logs when a stall begins or ends.
func (j *reporter) publish(status *balancing.Status, took time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()

	stalled := func(s *balancing.Status) bool { return s != nil && s.State == balancing.Stalled }
	switch {
	case stalled(status) && !stalled(j.status):
		j.log.Warn("the balancer cannot meet a goal; klamm cluster balancer says more", "event", "balancer_stalled",
			"reason", status.Reason)
	case stalled(j.status) && status != nil && !stalled(status):
		j.log.Info("the balancer is no longer stalled", "event", "balancer_recovered", "state", status.State)
	}
	j.status, j.took = status, took
}

// metric describes a metric of the balancer.
func metric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}

// Describe implements prometheus.Collector. It names no metric, because most nodes have none.
func (j *reporter) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. Only the active controller has the gauges.
func (j *reporter) Collect(out chan<- prometheus.Metric) {
	j.mu.Lock()
	defer j.mu.Unlock()

	started := metric("klamm_balancer_moves_started_total", "Moves that the balancer started on this node, by their goal.",
		"goal")
	for _, goal := range placement.Goals() {
		out <- prometheus.MustNewConstMetric(started, prometheus.CounterValue, float64(j.started[goal]), string(goal))
	}
	canceled := metric("klamm_balancer_moves_canceled_total", "Moves that the balancer canceled on this node.")
	out <- prometheus.MustNewConstMetric(canceled, prometheus.CounterValue, float64(j.canceled))

	if j.status == nil {
		return
	}
	gauge := func(desc *prometheus.Desc, value float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
	}
	j.collectState(gauge)
	j.collectNodes(gauge)
}

type gaugeFunc func(desc *prometheus.Desc, value float64, labels ...string)

func (j *reporter) collectState(gauge gaugeFunc) {
	s := j.status
	state := metric("klamm_balancer_state", "1 for the balancer's state: off, ready, moving or stalled.", "state")
	for _, possible := range []balancing.State{balancing.Off, balancing.Ready, balancing.Moving, balancing.Stalled} {
		is := 0.0
		if possible == s.State {
			is = 1
		}
		gauge(state, is, string(possible))
	}

	var left int64
	for _, m := range s.Moves {
		left += m.Bytes - m.Copied
	}
	gauge(metric("klamm_balancer_moves", "The balancer's running moves."), float64(len(s.Moves)))
	gauge(metric("klamm_balancer_remaining_bytes", "Bytes that the balancer's running moves have yet to copy."), float64(left))
	gauge(metric("klamm_balancer_planning_seconds", "How long the balancer took to plan its latest round."), j.took.Seconds())

	counts := map[string]float64{}
	for _, u := range s.Unmet {
		if !u.Waiting {
			counts[u.Goal]++
		}
	}
	unmet := metric("klamm_balancer_unmet_goals", "Reasons why the balancer cannot meet a goal.", "goal")
	for _, goal := range append(placement.Goals(), stuckMoves) {
		gauge(unmet, counts[string(goal)], string(goal))
	}
}

func (j *reporter) collectNodes(gauge gaugeFunc) {
	load := metric("klamm_balancer_node_load", "A load of a node, as the balancer sees it.", "node", "load")
	for _, n := range j.status.Nodes {
		id := strconv.Itoa(int(n.ID))
		gauge(load, float64(n.Replicas), id, "replicas")
		gauge(load, float64(n.Leaders), id, "leaders")
		gauge(load, float64(n.Bytes), id, "bytes")
		gauge(load, n.DiskLoad, id, "disk")
		gauge(load, float64(n.BytesIn), id, "bytes_in_per_second")
		gauge(load, float64(n.BytesOut), id, "bytes_out_per_second")
	}
}
