package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// model is a cluster that only carries out moves. It checks the invariants of each round without the planner's bookkeeping.
// Broker i has the id i, and one directory.
type model struct {
	t        testing.TB
	name     string // for failures
	rand     *rand.Rand
	now      time.Time
	policy   Policy
	balancer *Balancer
	brokers  []Broker
	parts    []Partition
	index    map[string]int // of each topic's first partition
	copied   int64
}

// newModel returns brokers in some racks, with disks of unknown size and no partitions.
func newModel(t testing.TB, seed uint64, brokers, racks int) *model {
	m := &model{
		t:        t,
		name:     fmt.Sprint("seed ", seed),
		rand:     rand.New(rand.NewPCG(seed, 0)),
		now:      time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		policy:   DefaultPolicy(),
		balancer: NewBalancer(rand.New(rand.NewPCG(seed, 1))),
		index:    map[string]int{},
	}
	for id := range brokers {
		m.brokers = append(m.brokers, Broker{ID: int32(id), Rack: fmt.Sprint("r", id%racks), Dirs: []Dir{{Path: "/data"}}})
	}
	return m
}

func (m *model) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("%s: %s", m.name, fmt.Sprintf(format, args...))
}

// add adds count partitions like p to its topic, which has to be the latest one.
func (m *model) add(count int, p Partition) {
	if _, ok := m.index[p.Topic]; !ok {
		m.index[p.Topic] = len(m.parts)
	}
	for range count {
		p.ID = int32(len(m.parts) - m.index[p.Topic])
		p.Leader = p.Replicas[0]
		m.parts = append(m.parts, p)
	}
}

// addSkewed adds topics of three replicas to the first n brokers, in turns. The sizes are log-normal, so that a tenth of the
// partitions has more than half of the bytes. Traffic follows size loosely.
func (m *model) addSkewed(partitions, n int) {
	for i := 0; i < partitions; {
		topic := fmt.Sprint("t", i)
		size := gib * math.Exp(1.4*m.rand.NormFloat64())
		rate := size / 86400 * math.Exp(0.5*m.rand.NormFloat64())
		readers := float64(1 + m.rand.IntN(4))
		step := 1 + 3*m.rand.IntN(n/3) // keeps the replicas in different racks, if there are three

		for end := min(i+1+m.rand.IntN(40), partitions); i < end; i++ {
			skew := math.Exp(0.5 * m.rand.NormFloat64())
			m.add(1, Partition{
				Topic:    topic,
				Replicas: []int32{int32(i % n), int32((i + step) % n), int32((i + 2*step) % n)},
				MinISR:   2,
				Bytes:    int64(size * skew),
				BytesIn:  int64(rate * skew),
				BytesOut: int64(rate * skew * readers),
			})
		}
	}
}

func (m *model) part(topic string, id int32) *Partition { return &m.parts[m.index[topic]+int(id)] }

// fence stops brokers, and elects other leaders.
func (m *model) fence(ids ...int32) {
	for _, id := range ids {
		m.brokers[id].Fenced = true
		m.brokers[id].FencedAt = m.now
	}
	for i := range m.parts {
		m.updateISR(&m.parts[i])
	}
}

func (m *model) unfence(id int32) {
	m.brokers[id].Fenced = false
	for i := range m.parts {
		m.updateISR(&m.parts[i])
	}
}

func (m *model) updateISR(p *Partition) {
	p.OutOfSync, p.Leader = nil, -1
	for _, id := range slices.Concat(p.Replicas, p.Removing) {
		if m.brokers[id].Fenced || slices.Contains(p.Adding, id) || slices.Contains(p.Failed, id) {
			p.OutOfSync = append(p.OutOfSync, id)
		} else if p.Leader < 0 {
			p.Leader = id
		}
	}
}

// round plans, checks the plan, and starts its moves.
func (m *model) round() Round {
	m.t.Helper()
	round := m.balancer.Plan(m.now, m.policy, m.brokers, m.parts)
	for _, c := range round.Cancellations {
		p := m.part(c.Topic, c.ID)
		if p.ByClient || len(p.Adding) == 0 || c.Reason == "" {
			m.fail("%+v cancels %+v", c, *p)
		}
		p.Replicas = slices.Concat(without(p.Replicas, p.Adding), p.Removing)
		p.Adding, p.Removing = nil, nil
		m.updateISR(p)
	}

	for _, move := range round.Moves {
		p := m.part(move.Topic, move.ID)
		m.checkMove(move, p)
		p.Replicas, p.Adding, p.Removing = move.To, move.Adding(), move.Removing()
		p.PlacedAt, p.ByClient = m.now, false
		leader := p.Leader
		m.updateISR(p)
		if len(p.Adding) > 0 {
			p.Leader = leader
		}
		m.copied += move.Copied()
	}

	if len(round.Moves) > 0 {
		m.checkLimits(round.Moves)
	}
	return round
}

func (m *model) checkMove(move Move, p *Partition) {
	m.t.Helper()
	rest := restAfterMove
	if p.ByClient {
		rest = restAfterClient
	}
	evens := !slices.Contains([]Goal{Rebuild, Drain, Racks, Disks}, move.Goal)

	switch {
	case move.Goal == "" || move.Reason == "":
		m.fail("%+v has no reason", move)
	case !slices.Equal(move.From, p.Replicas) || p.moving():
		m.fail("%+v does not start from %+v", move, *p)
	case len(slices.Compact(slices.Sorted(slices.Values(move.To)))) != len(move.From) || len(move.To) != len(move.From):
		m.fail("%+v changes the number of replicas", move)
	case p.Leader < 0:
		m.fail("%+v has no leader to copy from", move)
	case len(move.Adding()) > 1 && move.Goal != Rebuild:
		m.fail("%+v replaces several replicas", move)
	case evens && (p.Excluded || m.now.Sub(p.PlacedAt).Abs() < rest && (p.ByClient || !m.lacksReplicas(move.Adding()))):
		m.fail("%+v disturbs %+v", move, *p)
	case move.Goal != Rebuild && move.Goal != Drain && m.racks(move.To) < m.racks(move.From):
		m.fail("%+v gives up a rack", move)
	}

	for _, id := range move.Adding() {
		if !m.brokers[id].Open() {
			m.fail("%+v copies to %+v", move, m.brokers[id])
		}
	}
	for _, id := range move.Removing() {
		if b := m.brokers[id]; evens && !b.Open() || move.Goal == Rebuild && !p.outOfSync(id) {
			m.fail("%+v takes a replica from %+v", move, b)
		}
	}
}

// lacksReplicas reports whether a move adds a replica to a broker that has fewer than the mean of the open ones.
func (m *model) lacksReplicas(adding []int32) bool {
	totals, sum, open := m.totals(), 0.0, 0.0
	for id, b := range m.brokers {
		if b.Open() {
			sum += totals[id][replicaCount]
			open++
		}
	}
	return len(adding) == 1 && totals[adding[0]][replicaCount] < sum/open
}

// checkLimits checks the brokers that have just got a copy to do.
func (m *model) checkLimits(moves []Move) {
	m.t.Helper()
	running := 0
	receiving := make([]int, len(m.brokers))
	sending := make([]int, len(m.brokers))
	peak := make([]int64, len(m.brokers))
	for i := range m.parts {
		p := &m.parts[i]
		for _, id := range p.Replicas {
			peak[id] += p.Bytes
		}
		for _, id := range p.Removing {
			peak[id] += p.Bytes
		}
		for _, id := range p.Adding {
			receiving[id]++
		}
		if len(p.Adding) > 0 && p.Leader >= 0 {
			running++
			sending[p.Leader]++
		}
	}
	if running > m.policy.MaxMoves || len(moves) > m.policy.MaxMoves {
		m.fail("%d moves are running", running)
	}

	for _, move := range moves {
		limit := m.policy.MaxDiskLoad - 0.05
		if move.Goal == Rebuild {
			limit = maxRebuildDisk
		}
		for _, id := range move.Adding() {
			for _, busy := range []int32{id, m.part(move.Topic, move.ID).Leader} {
				if n := receiving[busy] + sending[busy]; n > m.policy.MaxMovesPerBroker {
					m.fail("broker %d takes part in %d moves", busy, n)
				}
			}
			if d := m.brokers[id].Dirs[0]; d.Capacity > 0 && float64(d.Other+peak[id]) > limit*float64(d.Capacity)+1 {
				m.fail("%+v fills a disk of %d bytes to %d", move, d.Capacity, d.Other+peak[id])
			}
		}
	}
}

func (m *model) racks(ids []int32) int {
	var racks []string
	for _, id := range ids {
		if !slices.Contains(racks, m.brokers[id].Rack) {
			racks = append(racks, m.brokers[id].Rack)
		}
	}
	return len(racks)
}

// pass lets time pass, in which each running move ends with some probability. It returns how many are left.
func (m *model) pass(d time.Duration, probability float64) (running int) {
	m.now = m.now.Add(d)
	for i := range m.parts {
		p := &m.parts[i]
		if len(p.Adding) == 0 {
			continue
		}

		stuck := p.Leader < 0 || slices.ContainsFunc(p.Adding, func(id int32) bool { return m.brokers[id].Fenced })
		if stuck || m.rand.Float64() >= probability {
			running++
			continue
		}
		p.Failed = without(p.Failed, p.Removing)
		p.Adding, p.Removing = nil, nil
		m.updateISR(p)
	}
	return running
}

// settle runs rounds until nothing moves or rests any more, and returns the goals that are not met then.
func (m *model) settle() []Unmet {
	m.t.Helper()
	rested := false
	for range 2000 {
		round := m.round()
		if m.pass(time.Minute, 1) > 0 || len(round.Moves)+len(round.Cancellations) > 0 {
			rested = false
			continue
		}
		if rested {
			return round.Unmet
		}
		rested = true
		m.pass(restAfterClient, 1)
	}
	m.fail("the cluster does not settle")
	return nil
}

// totals returns the loads of each broker, without caps.
func (m *model) totals() []loads {
	all := make([]loads, len(m.brokers))
	for i := range m.parts {
		p := &m.parts[i]
		for _, id := range p.Replicas {
			all[id][diskBytes] += float64(p.Bytes)
			all[id][bytesIn] += float64(p.BytesIn)
			all[id][replicaCount]++
		}
		all[p.Replicas[0]][bytesOut] += float64(p.BytesOut)
		all[p.Replicas[0]][leaderCount]++
	}
	return all
}

func (m *model) means() (mean loads) {
	for _, total := range m.totals() {
		for l := range numLoads {
			mean[l] += total[l] / float64(len(m.brokers))
		}
	}
	return mean
}

// deviation returns how far the worst load of any broker is from the mean.
func (m *model) deviation() (worst float64) {
	mean := m.means()
	for _, total := range m.totals() {
		for l := range numLoads {
			if mean[l] > 0 {
				worst = max(worst, math.Abs(total[l]/mean[l]-1))
			}
		}
	}
	return worst
}

// stayStill fails if anything moves under a steady load. Then it runs two days in which each partition's traffic is up to 30 %
// off. That can push a broker over the threshold, but must not keep the cluster busy.
func (m *model) stayStill(rounds int) {
	m.t.Helper()
	m.wantNoMoves("", "")

	steady := slices.Clone(m.parts)
	moves, before := 0, m.copied
	for range rounds {
		for i := range m.parts {
			noise := 0.7 + 0.6*m.rand.Float64()
			m.parts[i].BytesIn = int64(noise * float64(steady[i].BytesIn))
			m.parts[i].BytesOut = int64(noise * float64(steady[i].BytesOut))
		}
		moves += len(m.round().Moves)
		m.pass(48*time.Hour/time.Duration(rounds), 1)
	}

	share := float64(m.copied-before) / m.means()[diskBytes] / float64(len(m.brokers))
	m.t.Logf("two days of noise made %d moves, which copied %.3f %% of the bytes", moves, 100*share)
	if moves > len(m.parts)/100 || share > 0.01 {
		m.fail("want moves of at most 1 %% of the partitions and of the bytes")
	}
}

// apply carries out a whole plan at once.
func (m *model) apply(moves []Move) {
	for _, move := range moves {
		p := m.part(move.Topic, move.ID)
		p.Replicas = move.To
		m.updateISR(p)
		m.copied += move.Copied()
	}
}
