// Package balancer keeps a cluster balanced and healed. It runs on the active controller, beside the raft loop. Brokers
// report their loads to it, package placement plans the moves, and package controller carries them out.
//
// All its state is soft: a new controller collects reports, and plans again. [Machine] decides, and [Engine] hosts it.
// docs/reference/cluster-reference.md has the goals.
package balancer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/placement"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Machine is the balancer of one controller's term. It has no clock, and does no I/O.
type Machine struct {
	planner  *placement.Balancer
	settings Settings
	loads    *loads
	presence map[int32]presence
	moves    *moves
	view     view

	// warmAt is when the rates have been watched for long enough to even them out. It is zero until the first round.
	warmAt time.Time
	// untold are the moves between log directories that wait for their brokers' next reports.
	untold map[int32][]wire.ReportLoadResponseMove
}

// NewMachine returns a Machine that has no reports yet. layers has the cluster's configuration.
func NewMachine(now time.Time, keys *config.Set, layers config.Layers, random *rand.Rand) *Machine {
	return &Machine{
		planner:  placement.NewBalancer(random),
		settings: ReadSettings(keys, layers),
		loads:    newLoads(now),
		moves:    new(moves),
		untold:   map[int32][]wire.ReportLoadResponseMove{},
	}
}

// Configure replaces the settings.
func (m *Machine) Configure(keys *config.Set, layers config.Layers) {
	m.settings = ReadSettings(keys, layers)
}

// Interval returns how long the next round may wait.
func (m *Machine) Interval() time.Duration { return m.settings.interval }

// Report takes a broker's report, and returns the answer.
func (m *Machine) Report(now time.Time, img *metadata.Image, q *wire.ReportLoadRequest) *wire.ReportLoadResponse {
	if b := img.Broker(q.BrokerId); b == nil || b.Epoch != q.BrokerEpoch {
		return &wire.ReportLoadResponse{ErrorCode: int16(code.StaleBrokerEpoch)}
	}
	m.loads.add(now, img, q, m.settings.window())

	// A partition that takes records faster than the throttle would never catch up.
	a := &wire.ReportLoadResponse{
		IntervalMs:  int32(m.settings.interval.Milliseconds()),
		SendRate:    m.settings.throttle + m.moves.sending[q.BrokerId],
		ReceiveRate: m.settings.throttle + m.moves.receiving[q.BrokerId],
	}

	for _, move := range m.untold[q.BrokerId] {
		if m.settings.enabled && m.expectMove(q.BrokerId, move) {
			a.Moves = append(a.Moves, move)
		}
	}
	delete(m.untold, q.BrokerId)
	return a
}

// expectMove counts a move between directories as running until the broker's next report. It reports whether the broker has
// the replica and the directory.
func (m *Machine) expectMove(broker int32, move wire.ReportLoadResponseMove) bool {
	report, partitions := m.loads.brokers[broker], m.loads.topics[move.TopicId]
	dir := slices.IndexFunc(report.dirs, func(d dirLoad) bool { return d.path == move.Path })
	if dir < 0 || int(move.PartitionIndex) >= len(partitions) {
		return false
	}

	r := partitions[move.PartitionIndex].replica(broker)
	if r == nil || r.report != report {
		return false
	}
	r.futureDir = int16(dir)
	return true
}

// Round is one plan on its way through the controller.
type Round struct {
	// Orders are for controller.Balance: first one for each of Cancellations, and then one for each of Moves.
	Orders []controller.Order
	placement.Round

	now       time.Time
	situation *controller.Situation
	view      *view
}

// Plan plans the next round. Hand its orders to the controller, and then the round to Finish.
func (m *Machine) Plan(now time.Time, s *controller.Situation) *Round {
	m.Configure(s.Configs())
	if m.warmAt.IsZero() {
		m.warmAt = now
		if s.Image.NumPartitions() > 0 {
			m.warmAt = now.Add(m.settings.window())
		}
	}
	if latest := now.Add(m.settings.window()); latest.Before(m.warmAt) { // the interval has been lowered
		m.warmAt = latest
	}

	r := &Round{now: now, situation: s, view: m.look(now, s)}
	if !m.settings.enabled {
		return r
	}

	// Without the sizes, a move could overfill its target. Repairs must not wait for ever, though.
	unheard := func(b placement.Broker) bool { return !b.Fenced && m.loads.brokers[b.ID] == nil }
	if now.Sub(m.loads.since) < m.settings.staleAfter() && slices.ContainsFunc(r.view.brokers, unheard) {
		m.planner.Watch(r.view.brokers, r.view.parts)
		r.hold("the controller is new, and waits for the nodes' first reports")
		return r
	}

	r.Round = m.planner.Plan(now, m.policy(now, s), r.view.brokers, r.view.parts)
	if now.Before(m.warmAt) && !m.settings.policy.EmptyBrokersOnly && len(r.view.brokers) > 1 {
		left := m.warmAt.Sub(now).Round(time.Second)
		r.hold(fmt.Sprintf("the controller is new, and watches the traffic for another %s; "+
			"until then it fills only empty nodes", left))
	}
	r.writeOrders()
	return r
}

func (m *Machine) policy(now time.Time, s *controller.Situation) placement.Policy {
	policy := m.settings.policy
	policy.EmptyBrokersOnly = policy.EmptyBrokersOnly || now.Before(m.warmAt)
	policy.Lasting = m.settings.lasting()
	if s.SlowDisk() {
		policy.MaxMoves = max(1, policy.MaxMoves/2)
		policy.MaxMovesPerBroker = max(1, policy.MaxMovesPerBroker/2)
	}
	return policy
}

func (r *Round) hold(reason string) {
	r.Unmet = append(r.Unmet, placement.Unmet{Goal: placement.Traffic, Reason: reason, Paused: true})
}

func (r *Round) writeOrders() {
	order := func(topic string, partition int32, replicas []int32) {
		t := r.situation.Image.Topic(topic)
		epoch := t.Partitions[partition].PartitionEpoch
		r.Orders = append(r.Orders, controller.Order{Topic: t.ID, Partition: partition, PartitionEpoch: epoch,
			Replicas: replicas})
	}

	for _, c := range r.Cancellations {
		order(c.Topic, c.ID, nil)
	}
	for _, move := range r.Moves {
		order(move.Topic, move.ID, move.To)
	}
}

// refuse notes that the controller has carried out none of the orders.
func (r *Round) refuse(err error) {
	for i := range r.Orders {
		r.Orders[i].Refused = err
	}
}

// Finish notes what the controller has made of a round's orders, and returns the status. Afterwards the round lists only the
// moves and cancellations that were carried out.
func (m *Machine) Finish(r *Round) *balancing.Status {
	refusals := r.dropUndone()

	for _, move := range r.DirMoves {
		told := wire.ReportLoadResponseMove{
			TopicId: r.situation.Image.Topic(move.Topic).ID, PartitionIndex: move.ID, Path: r.Path(move),
		}
		if m.expectMove(move.Broker, told) {
			m.untold[move.Broker] = append(m.untold[move.Broker], told)
		}
	}

	m.moves.update(r)
	return m.status(r, refusals)
}

// Path returns the log directory that a move of the round goes to.
func (r *Round) Path(move placement.DirMove) string {
	at := slices.IndexFunc(r.view.brokers, func(b placement.Broker) bool { return b.ID == move.Broker })
	return r.view.brokers[at].Dirs[move.Dir].Path
}

// dropUndone removes the moves and cancellations that were not carried out. It returns why the controller refused moves: once
// for each goal, since the planner tries the same ones again and again.
func (r *Round) dropUndone() (refusals []balancing.Unmet) {
	var canceled []placement.Cancellation
	for i, c := range r.Cancellations {
		if r.Orders[i].Done {
			canceled = append(canceled, c)
		}
	}

	var started []placement.Move
	for i, move := range r.Moves {
		order := &r.Orders[len(r.Cancellations)+i]
		known := slices.ContainsFunc(refusals, func(u balancing.Unmet) bool { return u.Goal == string(move.Goal) })
		if order.Done {
			started = append(started, move)
		} else if order.Refused != nil && !known {
			reason := fmt.Sprintf("%s/%d cannot move: %v", move.Topic, move.ID, order.Refused)
			refusals = append(refusals, balancing.Unmet{Goal: string(move.Goal), Reason: reason, Stall: protects(move.Goal)})
		}
	}

	r.Cancellations, r.Moves = canceled, started
	return refusals
}
