package balancer

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// balanced returns six brokers in three racks that have nothing left to move.
func balanced(t *testing.T, seed uint64) *world {
	w := newWorld(t, seed, 6, 3)
	w.set(balancing.KeyInterval, time.Minute)
	w.addTopics(300)
	w.giveDisks(0.3)
	w.rest()
	w.moves, w.copied = 0, 0
	return w
}

// move has a client move a partition, or cancel its move if to is nil, and returns the error's message.
func (w *world) move(topic string, partition int32, to []int32) string {
	a := w.ask(&wire.AlterPartitionReassignmentsRequest{Topics: []wire.AlterPartitionReassignmentsRequestReassignableTopic{{
		Name: topic, Partitions: []wire.AlterPartitionReassignmentsRequestReassignablePartition{{PartitionIndex: partition,
			Replicas: to}},
	}}}).(*wire.AlterPartitionReassignmentsResponse).Responses[0].Partitions[0]
	if a.ErrorCode == 0 {
		return ""
	}
	return *a.ErrorMessage
}

func (w *world) grow() int32 {
	id := w.addBroker("r0")
	w.brokers[id].capacity = w.brokers[0].capacity
	return id
}

func TestARollingRestartAndANewControllerMoveNothing(t *testing.T) {
	w := balanced(t, 1)
	for id := range int32(6) {
		w.kill(id)
		w.still(3)
		w.start(id)
		if id%2 == 0 {
			w.newController()
		}
		w.still(2)
	}
	w.still(30)
}

func TestAShorterIntervalShortensTheWatchOfANewController(t *testing.T) {
	w := balanced(t, 1)
	w.newController()
	w.still(1)
	w.wantUnmet(balancing.Ready, "watches the traffic for another 5m0s")

	w.set(balancing.KeyInterval, 1000)
	w.still(1)
	w.wantUnmet(balancing.Ready, "watches the traffic for another 30s")
}

func TestANewControllerCountsAnOutageFromItsOwnStart(t *testing.T) {
	w := balanced(t, 2)
	w.kill(1)
	w.still(10)
	w.newController()
	w.still(15)
	if at := w.status.Nodes[1].RebuildAt; !at.Equal(w.env.Now.Add(time.Minute)) {
		t.Errorf("at %s, the rebuild is announced for %s", w.env.Now, at)
	}

	w.settle()
	if n := w.replicasOn(1); n > 0 {
		t.Errorf("the lost broker keeps %d replicas: %+v", n, w.status.Unmet)
	}
}

func TestAnUnregisteredBrokerIsRebuiltAndItsSuccessorIsNotDrained(t *testing.T) {
	w := balanced(t, 3)
	w.set(balancing.KeyEnable, false)
	cordon := &wire.ConfigRecord{ResourceType: metadata.BrokerResource, ResourceName: "1", Name: "cordoned.log.dirs",
		Value: new("*")}
	w.apply([]metadata.Record{cordon})
	w.kill(1)
	w.drain(1, true)
	w.ask(&wire.UnregisterBrokerRequest{BrokerId: 1})
	w.set(balancing.KeyEnable, true)
	w.still(15)
	w.settle()
	if n := w.replicasOn(1); n > 0 {
		t.Fatalf("the unregistered broker keeps %d replicas: %+v", n, w.status.Unmet)
	}

	w.start(1)
	w.rest()
	if w.replicasOn(1) == 0 {
		t.Errorf("a new node with the same id stays empty: %+v", w.status)
	}
}

func TestAThresholdOfMinusOneNeverRebuilds(t *testing.T) {
	w := balanced(t, 4)
	w.set(balancing.KeyFailureThreshold, -1)
	w.kill(1)
	w.still(60)
	w.wantUnmet(balancing.Ready, "node 1 is down")
}

func TestAStaleReportMovesNothing(t *testing.T) {
	w := balanced(t, 5)
	w.brokers[2].mute = true
	w.still(4)
	id := w.grow()
	w.still(30)
	w.wantUnmet(balancing.Ready, "node 2 has not reported")

	w.brokers[2].mute = false
	w.settle()
	if w.replicasOn(id) == 0 {
		t.Error("the new broker stays empty")
	}
}

func TestRepairsDoNotWaitForReportsThatNeverCome(t *testing.T) {
	w := balanced(t, 6)
	w.brokers[2].mute = true
	w.newController()
	w.drain(1, true)
	w.still(2)
	w.wantUnmet(balancing.Ready, "waits for the nodes' first reports")

	w.settle()
	if n := w.replicasOn(1); n > 0 {
		t.Errorf("the drained broker keeps %d replicas: %+v", n, w.status.Unmet)
	}
}

func TestANewControllerFillsAnEmptyBrokerThatANewTopicReachesFirst(t *testing.T) {
	w := balanced(t, 7)
	w.set(balancing.KeyTrigger, emptyBroker)
	id := w.grow()
	w.brokers[0].mute = true
	w.newController()
	w.still(1)
	w.brokers[0].mute = false
	w.addTopics(10)

	w.settle()
	if n := w.replicasOn(id); n < 50 {
		t.Errorf("the new broker has %d replicas", n)
	}
}

// Five brokers need 47 moves of these 39 partitions, so some have to move twice.
func TestTwoNewNodesAreFilledWithoutAnHoursRest(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorld(t, seed, 3, 1)
		w.addTopics(39)
		for _, partitions := range w.data {
			for i := range partitions {
				partitions[i] = modelPartition{bytes: 10 << 20}
			}
		}
		w.addBroker("r0")
		w.addBroker("r0")
		w.settle()

		if min(w.replicasOn(3), w.replicasOn(4)) < 21 {
			t.Errorf("seed %d: the nodes are %+v, because of %+v", seed, w.status.Nodes, w.status.Unmet)
		}
	}
}

func TestAPauseStopsOrdersThatWerePlannedBeforeIt(t *testing.T) {
	w := balanced(t, 8)
	w.drain(1, true)
	r := w.machine.Plan(w.env.Now, w.situation())
	planned := len(r.Orders)
	w.set(balancing.KeyEnable, false)
	before := w.img
	if w.decide(controller.Balance(r.Orders)); planned == 0 || w.img != before {
		t.Fatalf("of %d orders, some were carried out", planned)
	}

	w.still(3)
	if w.status.State != balancing.Off || !w.status.Paused || len(w.status.Nodes) != 6 {
		t.Errorf("the status is %+v", w.status)
	}
}

func TestAnOutdatedOrderDoesNotUndoAClientsMove(t *testing.T) {
	w := balanced(t, 9)
	w.drain(1, true)
	r := w.machine.Plan(w.env.Now, w.situation())
	first := r.Moves[0]
	chosen := slices.Clone(first.From)
	slices.Reverse(chosen)
	w.move(first.Topic, first.ID, chosen)

	w.decide(controller.Balance(r.Orders))
	w.machine.Finish(r)
	if p := w.img.Topic(first.Topic).Partitions[first.ID]; !slices.Equal(p.Replicas, chosen) ||
		p.PlacedBy != metadata.PlacedByClient {
		t.Errorf("the client chose %v, and the partition is %+v", chosen, p)
	}
}

func TestABusyPartitionCatchesUpUnderALowerThrottle(t *testing.T) {
	w := balanced(t, 10)
	w.set(balancing.KeyThrottle, 20_000_000)
	busy := w.img.Topic("t0")
	w.data[busy.ID][0].in = 100_000_000
	leaving := busy.Partitions[0].Replicas[1]
	w.drain(leaving, true)

	w.settle()
	if n := w.replicasOn(leaving); n > 0 {
		t.Errorf("%d replicas stay: %+v", n, w.status)
	}
}

func TestAMoveThatDoesNotAdvanceIsAStall(t *testing.T) {
	w := balanced(t, 11)
	w.set(balancing.KeyThrottle, 1)
	w.drain(1, true)
	for range 20 {
		w.step()
		for _, b := range w.brokers {
			b.limits.SendRate = 0
		}
	}
	w.wantUnmet(balancing.Stalled, "has not advanced")

	w.set(balancing.KeyThrottle, balancing.DefaultThrottle)
	w.settle()
	if w.status.State != balancing.Ready {
		t.Errorf("the status is %+v", w.status)
	}
}

func TestADrainWithoutATargetIsAStall(t *testing.T) {
	w := newWorld(t, 12, 3, 1)
	w.addTopics(10)
	w.drain(1, true)
	w.settle()
	w.wantUnmet(balancing.Stalled, "no other node can take a replica")
	if n := w.status.Nodes[1]; n.Leaders > 0 || n.Replicas != 10 || !n.Draining {
		t.Errorf("the node is %+v, want that it has given up its leaderships", n)
	}
}

func TestADrainingBrokerGetsNoReplicas(t *testing.T) {
	w := newWorld(t, 13, 4, 1)
	w.drain(3, true)
	w.addTopics(20)
	if n := w.replicasOn(3); n > 0 {
		t.Errorf("it has got %d", n)
	}
	if message := w.move("t0", 0, []int32{0, 1, 3}); !strings.Contains(message, "klamm.drain") {
		t.Errorf("a client's move to it gives %q", message)
	}
}

func TestAFullDiskIsRelieved(t *testing.T) {
	w := balanced(t, 14)
	w.brokers[0].other = w.brokers[0].capacity * 6 / 10
	w.step()
	if load := w.status.Nodes[0].DiskLoad; load < 0.85 || w.status.State != balancing.Moving ||
		w.status.Moves[0].Goal != "disks" {
		t.Fatalf("the status is %+v", w.status)
	}

	w.settle()
	if load := w.status.Nodes[0].DiskLoad; load > 0.8 {
		t.Errorf("the disk is %.0f %% full", 100*load)
	}
}

func TestASmallClusterOnAWellFilledDiskStillMoves(t *testing.T) {
	w := balanced(t, 19)
	for _, b := range w.brokers {
		b.capacity *= 1000
		b.other = b.capacity / 10 * 9
	}
	w.drain(1, true)

	w.settle()
	if n := w.replicasOn(1); n > 0 || w.status.State != balancing.Ready {
		t.Errorf("%d replicas stay: %+v", n, w.status.Unmet)
	}
}

func TestAStallForLackOfSpaceNamesTheKey(t *testing.T) {
	w := balanced(t, 20)
	for _, b := range w.brokers {
		b.other = b.capacity * 6 / 10
	}
	w.still(2)
	w.wantUnmet(balancing.Stalled, balancing.KeyMaxDiskLoad)
}

func TestAFullDirectoryIsRelievedIntoAnotherOneOfItsBroker(t *testing.T) {
	w := newWorld(t, 17, 1, 1)
	w.kill(0)
	w.brokers[0].spare = true
	w.start(0)
	w.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: "t", NumPartitions: 9,
		ReplicationFactor: 1}}})

	q := &wire.ReportLoadRequest{BrokerEpoch: w.img.Broker(0).Epoch, Directories: []wire.ReportLoadRequestDirectory{
		{Id: dirOf(0), Path: "/full", Capacity: 100 * gib, Free: 10 * gib},
		{Id: spareDir, Path: "/spare", Capacity: 100 * gib, Free: 100 * gib},
	}}
	for i := range int32(9) {
		held := wire.ReportLoadRequestReplica{TopicId: w.img.Topic("t").ID, PartitionIndex: i, FutureDirectory: -1,
			Bytes: 10 * gib}
		q.Replicas = append(q.Replicas, held)
	}
	w.machine.Report(w.env.Now, w.img, q)

	// The move counts from when it is planned, although the broker hears of it only after it has reported again.
	round := func() *balancing.Status { return w.machine.Finish(w.machine.Plan(w.env.Now, w.situation())) }
	round()
	round()
	told := w.machine.Report(w.env.Now, w.img, q).Moves
	if status := round(); len(told) != 1 || told[0].Path != "/spare" || len(status.Moves) != 1 ||
		status.Moves[0].Goal != "disks" {
		t.Fatalf("the broker is told %+v, and the status is %+v", told, status)
	}

	q.Replicas[told[0].PartitionIndex].Directory = 1
	q.Directories[0].Free, q.Directories[1].Free = 20*gib, 90*gib
	told = w.machine.Report(w.env.Now, w.img, q).Moves
	if status := round(); len(told) > 0 || status.State != balancing.Ready {
		t.Errorf("after the move, the broker is told %+v, and the status is %+v", told, status)
	}
}

func TestTheReplicasOfAFailedDirectoryAreRebuiltWithoutTheThreshold(t *testing.T) {
	w := balanced(t, 18)
	w.kill(1)
	w.brokers[1].spare = true
	w.start(1)
	w.still(5)

	w.brokers[1].mute = true // the model would go on to report the lost replicas
	w.brokers[1].failed = true
	w.ask(&wire.BrokerHeartbeatRequest{
		BrokerId: 1, BrokerEpoch: w.img.Broker(1).Epoch, CurrentMetadataOffset: 1 << 40, OfflineLogDirs: []wire.UUID{dirOf(1)},
	})
	if r := w.step(); len(r.Moves) == 0 || r.Moves[0].Reason != "its log directory on node 1 has failed" {
		t.Fatalf("the round is %+v", r.Round)
	}

	w.settle()
	if n := w.replicasOn(1); n > 0 {
		t.Errorf("%d replicas stay lost: %+v", n, w.status.Unmet)
	}
}

func TestASlowDiskHalvesTheMoves(t *testing.T) {
	for _, slow := range []bool{false, true} {
		w := balanced(t, 15)
		w.set(balancing.KeyMaxMoves, 4)
		id := w.grow()

		want := 4
		if slow {
			want = 2
			q := &wire.BrokerHeartbeatRequest{BrokerId: 0, BrokerEpoch: w.img.Broker(0).Epoch, CurrentMetadataOffset: 1 << 40}
			controller.Slow(q, []wire.UUID{dirOf(0)})
			w.ask(q)
		}
		if r := w.step(); len(r.Moves) != want {
			t.Errorf("with slow=%t, broker %d gets the moves %+v", slow, id, r.Moves)
		}
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	w := newWorld(t, 16, 3, 1)
	for _, c := range []struct{ broker, key, value, want string }{
		{"", balancing.KeyMaxDiskLoad, "85", "from 0.1 to 1"},
		{"", balancing.KeyMaxDiskLoad, "NaN", "must be a number"},
		{"", balancing.KeyThrottle, "0", "from 1 to"},
		{"", balancing.KeyFailureThreshold, "-2", "from -1 to"},
		{"", balancing.KeyTrigger, "always", "ANY_UNEVEN_LOAD, EMPTY_BROKER"},
		{"", balancing.KeyInterval, "5", "from 100 to"},
		{"", "klamm.balancer.enabled", "false", "did you mean klamm.balancer.enable"},
		{"0", balancing.KeyEnable, "false", "applies to the whole cluster"},
		{"", balancing.KeyDrain, "true", "name a broker"},
		{"9", balancing.KeyDrain, "true", "No broker with id 9"},
	} {
		if got := w.alter(c.broker, c.key, c.value); !strings.Contains(got, c.want) {
			t.Errorf("%s=%s for broker %q gives %q, want %q", c.key, c.value, c.broker, got, c.want)
		}
	}
}

// The world checks the invariants of each round. Here it does so while brokers, clients and the operator do what they like.
func TestAfterRandomFaultsAllGoalsAreMetAndNothingMoves(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, 7, 1+int(seed%4))
			w.set(balancing.KeyInterval, 2*time.Minute)
			w.addTopics(150)
			w.giveDisks(0.25)
			for range 80 {
				w.disturb()
				w.step()
			}

			for id, b := range w.brokers {
				b.mute = false
				if b.down {
					w.start(int32(id))
				}
				w.drain(int32(id), id == 0)
			}
			w.rest()
			w.still(40)

			if w.status.State != balancing.Ready || w.replicasOn(0) > 0 {
				t.Fatalf("the status is %+v", w.status)
			}
			racks := w.racks([]int32{1, 2, 3, 4, 5, 6})
			w.each(func(topic *metadata.Topic, index int32, p *metadata.Partition, _ modelPartition) {
				if len(p.Replicas) != 3 || len(p.ISR) != 3 || w.racks(p.Replicas) < min(3, racks) {
					t.Fatalf("%s/%d ends as %+v", topic.Name, index, p.Placement)
				}
			})
		})
	}
}

func (w *world) disturb() {
	id := w.rand.Int32N(int32(len(w.brokers)))
	b := w.brokers[id]
	switch w.rand.IntN(12) {
	case 0:
		if !b.down {
			w.kill(id)
		}
	case 1, 2:
		if b.down {
			w.start(id)
		}
	case 3:
		w.drain(id, w.rand.IntN(3) == 0)
	case 4:
		b.mute = w.rand.IntN(3) == 0
	case 5:
		w.newController()
	case 6:
		to := w.rand.Perm(len(w.brokers))
		w.move("t0", 0, []int32{int32(to[0]), int32(to[1]), int32(to[2])})
	case 7:
		if moves := w.status.Moves; len(moves) > 0 {
			w.move(moves[0].Topic, moves[0].Partition, nil)
		}
	}
}
