package placement

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func seeds(n uint64) uint64 {
	if testing.Short() {
		return 5
	}
	return n
}

// randomModel returns a small cluster in any state of imbalance. Some brokers may be empty, and some disks too full.
func randomModel(t *testing.T, seed uint64) *model {
	r := rand.New(rand.NewPCG(seed, 2))
	m := newModel(t, seed, 4+r.IntN(8), 1+r.IntN(4))
	used := len(m.brokers) - r.IntN(2)
	for topic := range 1 + r.IntN(6) {
		factor, size, excluded := 1+r.IntN(3), int64(mib)<<r.IntN(12), r.IntN(8) == 0
		for range 1 + r.IntN(30) {
			p := Partition{Topic: fmt.Sprint("t", topic), MinISR: 2, Bytes: r.Int64N(size), Excluded: excluded}
			p.BytesIn, p.BytesOut = r.Int64N(mib), r.Int64N(mib)
			for _, id := range r.Perm(used)[:factor] {
				p.Replicas = append(p.Replicas, int32(id))
			}
			m.add(1, p)
		}
	}

	if mean := m.means()[diskBytes]; r.IntN(2) == 0 {
		for i := range m.brokers {
			m.brokers[i].Dirs[0].Capacity = int64(mean * (1.2 + r.Float64()))
		}
	}
	return m
}

// disturb lets one thing happen to the cluster, or nothing.
func (m *model) disturb() {
	id := int32(m.rand.IntN(len(m.brokers)))
	p := &m.parts[m.rand.IntN(len(m.parts))]
	switch m.rand.IntN(16) {
	case 0:
		m.fence(id)
	case 1, 2:
		m.unfence(id)
	case 3:
		m.brokers[id].Draining = id == 0
		m.brokers[id].Cordoned = id == 1
	case 4:
		m.brokers[id].Stale = !m.brokers[id].Stale
	case 5:
		m.balancer = NewBalancer(m.rand)
	case 6:
		if !p.moving() {
			p.PlacedAt, p.ByClient = m.now, true
		}
	case 7:
		if len(p.OutOfSync) == 0 && len(p.Replicas) > 1 {
			p.Failed = p.Replicas[1:2]
			m.updateISR(p)
		}
	}
}

func mentions(unmet []Unmet, goal Goal, text string) bool {
	return slices.ContainsFunc(unmet, func(u Unmet) bool { return u.Goal == goal && strings.Contains(u.Reason, text) })
}

func TestInvariantsHoldUnderFaultsAndThenEachGoalIsMetOrExplained(t *testing.T) {
	for seed := range seeds(100) {
		m := randomModel(t, seed)
		for range 40 {
			m.disturb()
			m.round()
			m.pass(5*time.Minute, 0.5)
		}
		for i := range m.brokers {
			m.brokers[i].Stale = false
			m.unfence(int32(i))
		}

		unmet := m.settle()
		openRacks := map[string]bool{}
		for id, total := range m.totals() {
			b := m.brokers[id]
			if b.Open() {
				openRacks[b.Rack] = true
			}
			if b.Draining && total[replicaCount] > 0 && !mentions(unmet, Drain, "") {
				m.fail("broker %d is not drained: %+v", id, unmet)
			}
			full := b.Dirs[0].Capacity > 0 && total[diskBytes] > 0.85*float64(b.Dirs[0].Capacity)
			if full && !b.Draining && !mentions(unmet, Disks, fmt.Sprintf("node %d ", id)) {
				m.fail("broker %d is full: %+v", id, unmet)
			}
		}
		for _, p := range m.parts {
			if len(p.Failed) > 0 && !mentions(unmet, Rebuild, "") {
				m.fail("%+v is not rebuilt: %+v", p, unmet)
			}
			if m.racks(p.Replicas) < min(len(openRacks), len(p.Replicas)) && !mentions(unmet, Racks, "") {
				m.fail("%+v is not spread: %+v", p, unmet)
			}
		}
	}
}

func TestTheSameInputGivesTheSameRoundAndIsNotChanged(t *testing.T) {
	for seed := range seeds(30) {
		m, twin := randomModel(t, seed), randomModel(t, seed)
		round := m.balancer.Plan(m.now, m.policy, m.brokers, m.parts)
		if !reflect.DeepEqual(m.parts, twin.parts) || !reflect.DeepEqual(m.brokers, twin.brokers) {
			m.fail("the input has changed")
		}

		slices.Reverse(twin.brokers)
		if again := twin.balancer.Plan(m.now, m.policy, twin.brokers, twin.parts); !reflect.DeepEqual(round, again) {
			m.fail("%+v, and then %+v", round, again)
		}
	}
}

// evenModel returns brokers without racks. Each leads 20 equal partitions of three replicas.
func evenModel(t *testing.T, brokers int32) *model {
	m := newModel(t, 1, int(brokers), 1)
	for id := range brokers {
		m.add(20, Partition{Topic: "t", Replicas: []int32{id, (id + 1) % brokers, (id + 2) % brokers}, MinISR: 2, Bytes: gib})
	}
	return m
}

// grow adds an empty broker.
func (m *model) grow() {
	m.brokers = append(m.brokers, Broker{ID: int32(len(m.brokers)), Rack: "r0", Dirs: []Dir{{Path: "/data"}}})
}

func (m *model) wantNoMoves(goal Goal, reason string) {
	m.t.Helper()
	if round := m.round(); len(round.Moves) > 0 || reason != "" && !mentions(round.Unmet, goal, reason) {
		m.fail("%+v, want no moves and the reason %q", round, reason)
	}
}

func TestARollingRestartAndANewControllerMoveNothing(t *testing.T) {
	m := evenModel(t, 6)
	for id := range int32(6) {
		m.fence(id)
		m.pass(14*time.Minute, 1)
		m.balancer = NewBalancer(m.rand)
		m.wantNoMoves(Bytes, fmt.Sprintf("node %d is down", id))
		m.unfence(id)
		m.wantNoMoves("", "")
	}
}

func TestALostBrokerIsRebuiltOnAllOthersWithoutReports(t *testing.T) {
	m := evenModel(t, 7)
	for i := range m.brokers {
		m.brokers[i].Stale = true
	}
	m.fence(0)
	m.pass(time.Hour, 1)

	m.policy.RebuildAfter = -1
	m.wantNoMoves("", "")
	m.policy = DefaultPolicy()
	m.settle()
	for id, total := range m.totals() {
		if n := total[replicaCount]; id == 0 && n > 0 || id > 0 && (n < 65 || n > 75) {
			t.Errorf("broker %d has %v replicas", id, n)
		}
	}
}

func TestPartitionsWithTheFewestInSyncAreRebuiltFirst(t *testing.T) {
	m := evenModel(t, 9)
	m.fence(4, 5)
	m.pass(time.Hour, 1)
	m.policy.MaxMoves = 3

	moves := m.round().Moves
	if len(moves) != 3 || slices.ContainsFunc(moves, func(move Move) bool { return len(move.Adding()) != 2 }) {
		t.Errorf("%+v", moves)
	}
}

func TestInAWideOutageOnlyPartitionsBelowMinISRAreRebuilt(t *testing.T) {
	m := evenModel(t, 6)
	m.fence(0, 1)
	m.pass(time.Hour, 1)

	unmet := m.settle()
	if m.copied != 2*40*gib || !mentions(unmet, Rebuild, "and 39 more cannot be rebuilt: a third of the nodes") {
		t.Errorf("copied %d GiB; %+v", m.copied/gib, unmet)
	}
}

func TestAMoveThatWaitsForALostReplicaDoesNotBlockItsRebuild(t *testing.T) {
	m := newModel(t, 1, 5, 1)
	m.brokers[1].Fenced, m.brokers[1].FencedAt = true, m.now.Add(-time.Hour)
	m.add(1, Partition{Topic: "t", Replicas: []int32{0, 1, 3}, Adding: []int32{3}, Removing: []int32{2}, OutOfSync: []int32{1}})
	m.policy.MaxMoves = 1

	if moves := m.balancer.Plan(m.now, m.policy, m.brokers, m.parts).Moves; len(moves) != 1 || moves[0].Goal != Rebuild {
		t.Errorf("%+v", moves)
	}
}

func TestADrainMovesLeadersFirstAndACordonMovesNothing(t *testing.T) {
	m := evenModel(t, 5)
	m.brokers[0].Cordoned = true
	m.wantNoMoves("", "")

	m.brokers[0].Draining = true
	m.fence(1) // a replica that is out of sync holds up neither step
	m.policy.RebuildAfter = -1
	m.round()
	if led := m.totals()[0][leaderCount]; led > 0 {
		t.Errorf("broker 0 still leads %v partitions", led)
	}

	m.settle()
	if m.totals()[0][replicaCount] > 0 || m.copied != 60*gib {
		t.Errorf("copied %d GiB, and broker 0 has %v", m.copied/gib, m.totals()[0])
	}
}

func TestADrainWaitsForItsRackUnlessThatIsGone(t *testing.T) {
	m := newModel(t, 1, 6, 3)
	m.add(1, Partition{Topic: "t", Replicas: []int32{1, 2, 0}, Bytes: gib})
	m.brokers[0].Draining = true
	m.brokers[3].Dirs[0].Capacity = gib
	m.wantNoMoves(Drain, "t/0 cannot leave node 0: no suitable node has enough disk space")

	m.brokers[3].Draining = true
	if moves := m.round().Moves; len(moves) != 1 || moves[0].Reason != "node 0 is being drained" {
		t.Errorf("%+v", moves)
	}
}

func TestAFullDiskIsRelievedToTheTargetOnceItsReportIsFresh(t *testing.T) {
	m := evenModel(t, 6)
	for i := range m.parts {
		m.parts[i].Excluded = true
	}
	m.brokers[0].Dirs[0] = Dir{Path: "/data", Capacity: 200 * gib, Other: 112 * gib}
	m.brokers[0].Stale = true
	m.wantNoMoves(Disks, "the disk of /data on node 0 is 86% full: its node has not reported")

	m.brokers[0].Stale = false
	m.policy.MaxMoves = 4 // so that it is below the limit before it is at the target
	m.settle()
	if m.copied != 12*gib {
		t.Errorf("copied %d GiB", m.copied/gib)
	}
}

func TestAFullDirectoryIsRelievedWithinItsBrokerIfItCan(t *testing.T) {
	m := newModel(t, 1, 2, 1)
	m.brokers[0].Dirs = []Dir{{Path: "/a", Capacity: 100 * gib}, {Path: "/b", Capacity: 100 * gib}}
	m.add(9, Partition{Topic: "t", Replicas: []int32{0}, Dirs: []int{0}, Bytes: 10 * gib, Excluded: true})

	round := m.round()
	if len(round.Moves) > 0 || len(round.DirMoves) != 1 || round.DirMoves[0].Dir != 1 {
		t.Fatalf("%+v", round)
	}
	m.part("t", round.DirMoves[0].ID).FutureDirs = []int{1}
	if round := m.round(); len(round.Moves)+len(round.DirMoves) > 0 {
		t.Errorf("while that runs: %+v", round)
	}
}

func TestAFullDiskThatWasEnlargedIsLeftAlone(t *testing.T) {
	m := newModel(t, 1, 2, 1)
	m.brokers[0].Dirs = []Dir{{Path: "/a", Capacity: 100 * gib}}
	m.brokers[0].Stale = true
	m.add(9, Partition{Topic: "t", Replicas: []int32{0}, Dirs: []int{0}, Bytes: 10 * gib, Excluded: true})
	m.round()

	// The plan does not count the size of a disk that all replicas together would hardly fill.
	m.brokers[0].Dirs[0].Capacity = 0
	m.brokers[0].Stale = false
	if round := m.round(); len(round.Moves)+len(round.DirMoves) > 0 {
		t.Errorf("%+v", round)
	}
}

func TestEveningOutWaitsForReportsClientsAndRests(t *testing.T) {
	m := evenModel(t, 3)
	m.grow()
	m.brokers[1].Stale = true
	m.wantNoMoves(Bytes, "node 1 has not reported")
	m.brokers[1].Stale = false

	for i := range m.parts {
		m.parts[i].PlacedAt, m.parts[i].ByClient = m.now, true
	}
	m.parts[0].Replicas, m.parts[0].Adding, m.parts[0].Removing = []int32{0, 1, 3}, []int32{3}, []int32{2}
	m.wantNoMoves(Bytes, "a client moves t/0")
	m.pass(23*time.Hour, 1)
	m.wantNoMoves(Leaders, "have moved recently")

	if unmet := m.settle(); len(unmet) > 0 || m.totals()[3][diskBytes] < 0.9*45*gib {
		t.Errorf("the new broker has %v; %+v", m.totals()[3], unmet)
	}
}

func TestAMoveThatIsDatedInTheFutureDoesNotHoldAPartition(t *testing.T) {
	m := evenModel(t, 3)
	m.grow()
	for i := range m.parts {
		m.parts[i].PlacedAt, m.parts[i].ByClient = m.now.AddDate(1, 0, 0), true
	}

	if unmet := m.settle(); len(unmet) > 0 {
		t.Errorf("%+v", unmet)
	}
}

func TestOnlyOwnMovesAreCanceledWhenTheirTargetFails(t *testing.T) {
	for reason, change := range map[string]func(*model){
		"node 3 is down":          func(m *model) { m.fence(3) },
		"node 3 is being drained": func(m *model) { m.brokers[3].Draining = true },
		"on node 3 is 90% full":   func(m *model) { m.brokers[3].Dirs[0] = Dir{Capacity: 100 * gib, Other: 86 * gib} },
	} {
		m := evenModel(t, 3)
		m.grow()
		first := m.round().Moves[0]
		m.part(first.Topic, first.ID).ByClient = true
		change(m)
		if got := m.round().Cancellations; len(got) != 3 || !strings.Contains(got[0].Reason, reason) {
			t.Errorf("%s: %+v", reason, got)
		}
	}
}

func TestLeadersAreEvenedOutWithoutCopyingUnlessOnlyEmptyBrokersCount(t *testing.T) {
	m := newModel(t, 1, 3, 1)
	m.add(60, Partition{Topic: "t", Replicas: []int32{0, 1, 2}, Bytes: gib, BytesOut: mib})
	m.policy.EmptyBrokersOnly = true
	m.wantNoMoves("", "")

	m.policy.EmptyBrokersOnly = false
	if m.settle(); m.copied > 0 || m.deviation() > 0.101 {
		t.Errorf("copied %d bytes for %v", m.copied, m.totals())
	}

	m.policy.EmptyBrokersOnly = true
	m.grow()
	if m.settle(); m.totals()[3][replicaCount] < 0.9*45 {
		t.Errorf("the new broker has %v", m.totals()[3])
	}
}

func TestAHotPartitionIsReportedAndItsNeighborsComeToRest(t *testing.T) {
	m := newModel(t, 1, 12, 3)
	m.addSkewed(3000, 12)
	m.parts[0].BytesOut = int64(20 * m.means()[bytesOut])

	if unmet := m.settle(); !mentions(unmet, Traffic, "t0/0 alone has") {
		t.Errorf("%+v", unmet)
	}
	m.stayStill(24)
}

func TestARackThatIsTooSmallIsReportedAndStaysStill(t *testing.T) {
	m := newModel(t, 1, 12, 3)
	m.addSkewed(3000, 12)
	m.policy.MaxMovesPerBroker = 100 // for fewer rounds
	for range 4 {
		m.grow()
	}

	if unmet := m.settle(); !mentions(unmet, Replicas, string(fewerRacks)) {
		t.Errorf("%+v", unmet)
	}
	m.stayStill(24)
}
