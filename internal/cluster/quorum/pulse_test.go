package quorum

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// hungLog, once it is armed, closes inside in the next Sync and waits for gate.
type hungLog struct {
	Log
	armed        atomic.Bool
	gate, inside chan struct{}
}

func (l *hungLog) Sync() error {
	if l.armed.Swap(false) {
		close(l.inside)
		<-l.gate
	}
	return l.Log.Sync()
}

func TestHeartbeatsWaitForNoDisk(t *testing.T) {
	n := newNode(t, disk.NewMem(1), "data", 1)
	hung := &hungLog{gate: make(chan struct{}), inside: make(chan struct{})}
	n.wrap = func(l Log) Log { hung.Log = l; return hung }
	n.mustStart()
	n.wait()
	response, err := n.ask(register(1))
	if err != nil {
		t.Fatal(err)
	}
	epoch := response.(*wire.BrokerRegistrationResponse).BrokerEpoch
	done := make(chan error)
	hung.armed.Store(true)
	go func() {
		_, err := n.ask(create("t", 1))
		done <- err
	}()
	<-hung.inside
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	beat, _, err := n.q.Ask(ctx, controller.Asker{Version: 2, Broker: 1}, &wire.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: epoch, CurrentMetadataOffset: epoch})
	if err != nil {
		t.Fatalf("a heartbeat while the disk hangs: %v", err)
	}
	if r := beat.(*wire.BrokerHeartbeatResponse); r.ErrorCode != 0 || r.IsFenced || !r.IsCaughtUp || r.ShouldShutDown {
		t.Errorf("%+v", r)
	}
	close(hung.gate)
	if err := <-done; err != nil {
		t.Error(err)
	}
	n.stop()
}

// registration returns the record of an unfenced broker of this release.
func registration(id int32, epoch int64, dirs ...wire.UUID) *wire.RegisterBrokerRecord {
	r := &wire.RegisterBrokerRecord{BrokerId: id, BrokerEpoch: epoch, LogDirs: dirs}
	for _, f := range metadata.SupportedFeatures() {
		r.Features = append(r.Features, wire.RegisterBrokerRecordBrokerFeature{Name: f.Name, MaxSupportedVersion: f.Max})
	}
	return r
}

func TestAHeartbeatOfAnOlderBrokerGoesToTheController(t *testing.T) {
	image, _, err := metadata.New("c").Apply([]metadata.Record{&wire.RegisterBrokerRecord{BrokerId: 1, BrokerEpoch: 5}}, 5, 1)
	if err != nil {
		t.Fatal(err)
	}

	var p pulse
	p.follow(image)
	if a := p.answer(&wire.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: 5}, time.Unix(1000, 0)); a != nil || len(p.heard) > 0 {
		t.Errorf("it gets %+v, and renews the sessions %v", a, p.heard)
	}
}

func TestAHeartbeatBesideTheLoopRenewsTheSession(t *testing.T) {
	image, _, err := metadata.New("c").Apply([]metadata.Record{registration(1, 5)}, 5, 1)
	if err != nil {
		t.Fatal(err)
	}
	var p pulse
	var s controller.Sessions
	now := time.Unix(1000, 0)
	beat := func(epoch int64) *wire.BrokerHeartbeatResponse {
		return p.answer(&wire.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: epoch, CurrentMetadataOffset: 7}, now)
	}
	if beat(5) != nil {
		t.Error("a node that is not the controller answered")
	}
	p.follow(image)
	if beat(4) != nil {
		t.Error("a heartbeat of an old epoch was answered")
	}
	s.Reset(image, now)
	now = now.Add(5 * time.Second)
	if beat(5) == nil {
		t.Error("no answer")
	}
	p.renew(&s)
	if at, ok := s.NextExpiry(9 * time.Second); !ok || !at.Equal(now.Add(9*time.Second)) {
		t.Errorf("the session ends at %v", at)
	}
}

// A heartbeat that has timed out can reach the controller after the one that says that the disk answers again.
func TestALateHeartbeatKeepsNoReplicaOutOfSync(t *testing.T) {
	dir, topic := wire.UUID{1, 2, 3}, wire.UUID{4, 5, 6}
	image, _, err := metadata.New("c").Apply([]metadata.Record{
		registration(1, 5),
		registration(2, 6, dir),
		&wire.TopicRecord{Name: "t", TopicId: topic},
		&wire.PartitionRecord{TopicId: topic, Replicas: []int32{1, 2}, Isr: []int32{1}, Leader: 1},
	}, 9, 1)
	if err != nil {
		t.Fatal(err)
	}
	d := decider{env: controller.Env{Keys: keys(t), Sessions: new(controller.Sessions)}}
	d.activate(image, time.Now())
	decide := func(q wire.Message) wire.Message {
		decision, err := controller.Decide(q, controller.Asker{Version: 2})
		if err != nil {
			t.Fatal(err)
		}
		d.at(9)
		_, response, err := decision(image, &d.env)
		if err != nil {
			t.Fatal(err)
		}
		return response
	}
	join := func() code.Error {
		q := &wire.AlterPartitionRequest{BrokerId: 1, BrokerEpoch: 5, Topics: []wire.AlterPartitionRequestTopicData{
			{TopicId: topic, Partitions: []wire.AlterPartitionRequestPartitionData{{NewIsr: []int32{1, 2}}}},
		}}
		return code.Error(decide(q).(*wire.AlterPartitionResponse).Topics[0].Partitions[0].ErrorCode)
	}
	healthy := wire.BrokerHeartbeatRequest{BrokerId: 2, BrokerEpoch: 6, CurrentMetadataOffset: 9}
	late := healthy
	controller.Unwritable(&late, []wire.UUID{dir})
	d.pulse.answer(&healthy, time.Now())
	if d.pulse.answer(&late, time.Now()) != nil {
		t.Fatal("news about a disk was answered beside the loop")
	}
	decide(&late)
	if e := join(); e != code.IneligibleReplica {
		t.Fatalf("a replica with an unwritable disk joins: %v", e)
	}
	if d.pulse.answer(&healthy, time.Now()) == nil {
		t.Fatal("a heartbeat without news was not answered beside the loop")
	}
	if e := join(); e != 0 {
		t.Fatalf("after the next heartbeat: %v", e)
	}
}

func TestAGivenUpBrokerIsFencedUntilItAnswers(t *testing.T) {
	n := newNode(t, disk.NewMem(1), "data", 1)
	n.mustStart()
	n.wait()
	response, err := n.ask(register(1))
	if err != nil {
		t.Fatal(err)
	}
	epoch := response.(*wire.BrokerRegistrationResponse).BrokerEpoch
	fenced := func() bool {
		response, err := n.ask(&wire.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: epoch, CurrentMetadataOffset: epoch + 100})
		if err != nil {
			t.Fatal(err)
		}
		return response.(*wire.BrokerHeartbeatResponse).IsFenced
	}
	health := controller.Health{Broker: 1, Epoch: epoch}
	late, cancel := context.WithCancel(t.Context())
	cancel()
	n.q.Observe(late, []controller.Health{health}) // it has answered meanwhile
	if fenced() {
		t.Error("fenced by a verdict that was taken back")
	}
	n.q.Observe(t.Context(), []controller.Health{health})
	for range 2 {
		if _, err := n.ask(create("t", 1)); err != nil { // the loop has decided on what came before
			t.Fatal(err)
		}
		if !fenced() {
			t.Error("a broker that was given up is not fenced")
		}
	}
	health.Alive = true
	n.q.Observe(t.Context(), []controller.Health{health})
	if fenced() {
		t.Error("a broker that answers again stays fenced")
	}
	n.stop()
}
