package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// scenario is a cluster of four brokers with one partition. Each test sends their reports itself.
type scenario struct {
	*cluster
	starts byte
}

func newScenario(t *testing.T, replicas []int32, configs ...string) *scenario {
	s := &scenario{cluster: newCluster(t, 1)}
	s.restart(false, 1, 2, 3, 4)
	topic := wire.CreateTopicsRequestCreatableTopic{Name: "t", NumPartitions: -1, ReplicationFactor: -1}
	topic.Assignments = []wire.CreateTopicsRequestCreatableReplicaAssignment{{BrokerIds: replicas}}
	if !slices.Contains(configs, "flush.before.ack=false") {
		configs = append(configs, "flush.before.ack=true")
	}
	for _, kv := range configs {
		k, v, _ := strings.Cut(kv, "=")
		topic.Configs = append(topic.Configs, wire.CreateTopicsRequestCreatableTopicConfig{Name: k, Value: &v})
	}
	s.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{topic}})
	return s
}

func (s *scenario) partition() metadata.Partition { return s.img.Topic("t").Partitions[0] }

func (s *scenario) restart(clean bool, ids ...int32) {
	for _, id := range ids {
		previous := int64(-1)
		if clean {
			previous = s.img.Broker(id).Epoch
		}
		s.starts++
		s.register(id, s.starts, previous, false, "")
		s.heartbeat(id, false, false)
	}
}

func (s *scenario) fail(ids ...int32) {
	var found []Health
	for _, id := range ids {
		found = append(found, Health{Broker: id, Epoch: s.img.Broker(id).Epoch})
	}
	s.decide(Observe(found))
}

// newController replaces the controller with one whose node is starting or not.
func (s *scenario) newController(starting bool) {
	s.env.Sessions = new(Sessions)
	s.env.Sessions.Reset(s.img, s.env.Now)
	s.env.Sessions.TakeOver(s.img, starting)
}

func (s *scenario) pass(d time.Duration) { s.env.Now = s.env.Now.Add(d) }

// report sends a broker's report on a log whose records are all of epoch 0.
func (s *scenario) report(id int32, status wire.ReplicaStatus, end int64) {
	s.send(id, wire.ReplicaReport{Status: status, End: end})
}

func (s *scenario) send(id int32, r wire.ReplicaReport) {
	p := s.partition()
	r.Topic, r.LeaderEpoch, r.PartitionEpoch = s.img.Topic("t").ID, p.LeaderEpoch, p.PartitionEpoch
	s.ask(wire.NewReplicaReports(id, s.img.Broker(id).Epoch, []wire.ReplicaReport{r}))
}

func (s *scenario) elect(kind int8) code.Error {
	q := &wire.ElectLeadersRequest{ElectionType: kind}
	q.TopicPartitions = []wire.ElectLeadersRequestTopicPartitions{{Topic: "t", Partitions: []int32{0}}}
	return code.Error(s.ask(q).(*wire.ElectLeadersResponse).ReplicaElectionResults[0].PartitionResult[0].ErrorCode)
}

// move starts a reassignment, or cancels it if there are no replicas.
func (s *scenario) move(replicas ...int32) code.Error {
	topic := wire.AlterPartitionReassignmentsRequestReassignableTopic{Name: "t"}
	topic.Partitions = []wire.AlterPartitionReassignmentsRequestReassignablePartition{{Replicas: replicas}}
	q := &wire.AlterPartitionReassignmentsRequest{AllowReplicationFactorChange: true}
	q.Topics = append(q.Topics, topic)
	return code.Error(s.ask(q).(*wire.AlterPartitionReassignmentsResponse).Responses[0].Partitions[0].ErrorCode)
}

// setISR is the leader's request for another ISR.
func (s *scenario) setISR(isr ...int32) { s.proposeISR(s.img.Topic("t"), 0, isr) }

func (s *scenario) wantLeader(id int32) {
	s.t.Helper()
	if p := s.partition(); p.Leader != id {
		s.t.Fatalf("the partition is %s; want leader %d", show(p), id)
	}
}

func (s *scenario) wantLossy(want bool) {
	s.t.Helper()
	if p := s.partition(); (p.UncleanEpoch > 0) != want {
		s.t.Fatalf("the partition is %s, with unclean epoch %d; want an unclean election: %t", show(p), p.UncleanEpoch, want)
	}
}

func TestOldCopyNeverWinsAfterAllCrash(t *testing.T) {
	orders := [][]int32{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}}
	for _, replicas := range [][]int32{{1, 2}, {2, 1}, {1, 2, 3}, {3, 2, 1}} {
		for _, configs := range []string{"min.insync.replicas=1", "min.insync.replicas=2", "flush.before.ack=false", "unclean.leader.election.enable=true"} {
			for _, order := range orders {
				for _, status := range []wire.ReplicaStatus{wire.ReplicaUnverified, wire.ReplicaRestored} {
					t.Run(fmt.Sprint(replicas, configs, order, status), func(t *testing.T) {
						s := newScenario(t, replicas, configs)
						s.newController(true)
						for i, id := range order {
							s.restart(false, id)
							s.newController(true) // the controller changes in the middle
							for _, up := range order[:i+1] {
								if up == 1 {
									s.report(up, status, 10)
								} else {
									s.report(up, wire.ReplicaUnverified, 20)
								}
								if p := s.partition(); p.Leader == 1 && p.LeaderEpoch > 0 {
									t.Fatalf("the old copy leads: %s", show(s.partition()))
								}
							}
						}
						if s.partition().Leader == metadata.NoLeader {
							t.Fatalf("all replicas have reported, and there is no leader: %s", show(s.partition()))
						}
					})
				}
			}
		}
	}
}

func TestTwoOfThreeLeadAtOnce(t *testing.T) {
	s := newScenario(t, []int32{3, 1, 2}, "min.insync.replicas=1")
	s.newController(true)
	s.restart(false, 1, 2)
	s.report(1, wire.ReplicaUnverified, 10)
	s.wantLeader(metadata.NoLeader)
	s.report(2, wire.ReplicaUnverified, 20)
	s.wantLeader(2)
	s.wantLossy(false)
}

func TestLoneCandidateWaitsForTheOthers(t *testing.T) {
	for status, want := range map[wire.ReplicaStatus]int32{wire.ReplicaUnverified: 1, wire.ReplicaRestored: metadata.NoLeader} {
		s := newScenario(t, []int32{1, 3})
		s.newController(true)
		s.restart(false, 1)
		s.report(1, status, 10)
		s.pass(s.env.Defaults.RecoveryTimeout - time.Millisecond)
		s.report(1, status, 10)
		s.wantLeader(metadata.NoLeader)
		s.pass(time.Millisecond)
		s.report(1, status, 10)
		s.wantLeader(want)
		s.wantLossy(false)
		s.elect(ElectUnclean)
		s.wantLeader(1)
		s.wantLossy(status == wire.ReplicaRestored)
	}
}

func TestIntactAndSoleReplicasDoNotWait(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.fail(1, 2)
	s.restart(true, 2)
	s.report(2, wire.ReplicaIntact, 10)
	s.wantLeader(2)

	s = newScenario(t, []int32{1})
	s.fail(1)
	s.restart(false, 1)
	s.wantLeader(1)
}

func TestReplicaOutsideTheELRWinsOnlyWithProof(t *testing.T) {
	for name, c := range map[string]struct {
		other wire.ReplicaReport
		want  int32
	}{
		"longer in the same epoch":     {wire.ReplicaReport{End: 20}, 1},
		"more committed records":       {wire.ReplicaReport{LastEpoch: 1, End: 20, HighWatermark: 20}, 1},
		"uncommitted in a later epoch": {wire.ReplicaReport{LastEpoch: 1, End: 20, HighWatermark: 5}, 2},
		"shorter":                      {wire.ReplicaReport{End: 5}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScenario(t, []int32{1, 2})
			s.fail(1)
			s.fail(2)
			s.restart(false, 2, 1)
			s.report(2, wire.ReplicaUnverified, 10)
			s.send(1, c.other)
			s.wantLeader(c.want)
		})
	}
}

func TestReportsEndWithTheirBrokerEpoch(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.fail(1, 2)
	s.restart(false, 1)
	s.report(1, wire.ReplicaUnverified, 30)
	s.restart(false, 1, 2)
	s.report(2, wire.ReplicaUnverified, 20)
	s.wantLeader(metadata.NoLeader)
}

func TestPageCacheTopicWaitsForItsLastEligibleReplica(t *testing.T) {
	s := newScenario(t, []int32{1, 2, 3}, "flush.before.ack=false")
	s.fail(1, 2, 3)
	s.restart(false, 1, 2)
	for range 2 {
		s.report(1, wire.ReplicaUnverified, 10)
		s.report(2, wire.ReplicaUnverified, 30)
		s.pass(time.Hour)
	}
	s.wantLeader(metadata.NoLeader)
	s.restart(false, 3)
	s.report(3, wire.ReplicaUnverified, 20)
	s.wantLeader(2)
	s.wantLossy(true)
}

// Broker 1 has crashed before the last leader, which may be the only one that still has all committed records.
func TestPageCacheTopicWaitsForCandidatesThatAreNoLongerEligible(t *testing.T) {
	s := newScenario(t, []int32{1, 2}, "flush.before.ack=false", "min.insync.replicas=2")
	s.restart(false, 1, 2)
	s.fail(2)
	for range 2 {
		s.report(1, wire.ReplicaUnverified, 10)
		s.pass(time.Hour)
	}
	s.wantLeader(metadata.NoLeader)

	s.restart(false, 2)
	s.report(2, wire.ReplicaUnverified, 20)
	s.wantLeader(2)
}

func TestUncleanElectionOfADivergedFollower(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	s.setISR(1)
	if e := s.elect(ElectUnclean); e != code.ElectionNotNeeded {
		t.Fatalf("an unclean election with a sound leader: %v", e)
	}
	s.report(2, wire.ReplicaDiverged, 20)
	s.wantLeader(1)
	s.elect(ElectUnclean)
	s.wantLeader(2)
	s.wantLossy(true)

	var recs []metadata.Record
	s.img.Snapshot(func(r metadata.Record) { recs = append(recs, metadata.CloneRecord(r)) })
	if got := apply(metadata.New("cluster"), recs...).Topic("t").Partitions[0]; !got.Equal(s.partition()) {
		t.Errorf("a snapshot has %+v; want %+v", got, s.partition())
	}
}

func TestSurvivorDoesNotWait(t *testing.T) {
	s := newScenario(t, []int32{2, 1, 3})
	s.img = Survive(s.img, s.env, 1, 9)
	s.newController(true)
	s.restart(false, 1)
	s.report(1, wire.ReplicaRestored, 10)
	s.wantLeader(1)
	s.wantLossy(true)
}

func TestMoveKeepsTheOnlyCompleteReplica(t *testing.T) {
	s := newScenario(t, []int32{2})
	s.move(3, 4)
	s.setISR(2, 3)
	s.fail(2)
	s.fail(3)
	if e := s.move(); e != code.InvalidReplicaAssignment {
		t.Errorf("cancel: %v", e)
	}
	s.move(2, 4)
	s.restart(true, 3)
	s.report(3, wire.ReplicaIntact, 10)
	s.wantLeader(3)
}

func TestUncleanElectionAfterTheOnlyReplicaIsLost(t *testing.T) {
	for _, to := range []int32{1, 2} {
		s := newScenario(t, []int32{1})
		s.fail(1)
		s.dirs = []int32{201}
		s.restart(false, 1)
		s.move(to)
		s.wantLeader(metadata.NoLeader)
		s.elect(ElectUnclean)
		s.wantLeader(to)
		if p := s.partition(); !slices.Equal(p.Replicas, []int32{to}) || !alive(s.img, p.Placement, to) {
			t.Errorf("the partition is %s; want it on broker %d alone", show(p), to)
		}
	}
}

func TestRestoredTopicComparesReplicasThatHaveRestarted(t *testing.T) {
	for _, beforeDeletion := range []bool{false, true} {
		s := newScenario(t, []int32{1, 2})
		if beforeDeletion {
			s.fail(1, 2)
			s.restart(false, 1, 2)
		}
		name := "t"
		s.ask(&wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: &name}}})
		if !beforeDeletion {
			s.restart(false, 1, 2)
		}
		s.restore(name, name)
		s.report(1, wire.ReplicaUnverified, 0)
		s.wantLeader(metadata.NoLeader)
		s.report(2, wire.ReplicaUnverified, 20)
		s.wantLeader(2)
	}
}

func TestATopicDeletedBeforeItsLogsWereComparedCanBeRestored(t *testing.T) {
	s := newScenario(t, []int32{1, 2})
	name := "t"
	remove := func() {
		s.ask(&wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: &name}}})
	}
	remove()
	s.restart(false, 1, 2)
	s.restore(name, name)
	s.wantLeader(metadata.NoLeader)
	remove()
	s.restore(name, name)
	s.report(1, wire.ReplicaUnverified, 0)
	s.report(2, wire.ReplicaUnverified, 20)
	s.wantLeader(2)
}

func TestATopicIsRestoredFromAnAddedReplicaThatIsOnlyEligible(t *testing.T) {
	for _, configs := range []string{"flush.before.ack=true", "flush.before.ack=false"} {
		s := newScenario(t, []int32{2}, configs)
		s.move(3, 4)
		s.setISR(2, 3)
		s.fail(2)
		s.fail(3)
		s.restart(false, 2, 3) // 3 is in the ELR, or in the last known ELR

		name := "t"
		s.ask(&wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: &name}}})
		if r := s.restore(name, name); r.ErrorCode != 0 {
			t.Fatalf("%s: %s", configs, *r.ErrorMessage)
		}
		s.wantReplicas(3)
		s.wantLeader(3)
	}
}

func TestAReplicaWithoutItsDirectoryStartsAfreshAfterAnotherIsElected(t *testing.T) {
	s := newScenario(t, []int32{1})
	s.fail(1)
	s.dirs = []int32{201}
	s.restart(false, 1)
	s.move(2, 1)
	s.elect(ElectUnclean)
	s.wantLeader(2)
	if p := s.partition(); !alive(s.img, p.Placement, 1) {
		t.Errorf("the partition is %s, and broker 1 can never join its ISR", show(p))
	}
}
