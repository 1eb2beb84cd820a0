package replica_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/balancing"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// balancer stands in for the controller's balancer.
type balancer struct {
	mu      sync.Mutex
	reports map[int32][]*wire.ReportLoadRequest
	answer  wire.ReportLoadResponse // its moves are sent once
}

// reportTo has all brokers report to a balancer until the test ends.
func (c *cluster) reportTo(answer wire.ReportLoadResponse) *balancer {
	b := &balancer{reports: map[int32][]*wire.ReportLoadRequest{}, answer: answer}
	c.mu.Lock()
	c.intercept = func(q wire.Message) wire.Message {
		report, ok := q.(*wire.ReportLoadRequest)
		if !ok {
			return nil
		}

		b.mu.Lock()
		defer b.mu.Unlock()
		b.reports[report.BrokerId] = append(b.reports[report.BrokerId], report)
		a := b.answer
		b.answer.Moves = nil
		return &a
	}
	c.mu.Unlock()

	var reporting sync.WaitGroup
	ctx, cancel := context.WithCancel(context.Background())
	for _, broker := range c.brokers {
		reporting.Go(func() { _ = broker.set.ReportLoad(ctx) })
	}
	c.t.Cleanup(func() { cancel(); reporting.Wait() })
	synctest.Wait()
	return b
}

func (b *balancer) of(broker int32) []*wire.ReportLoadRequest {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.reports[broker])
}

func (b *balancer) latest(broker int32) wire.ReportLoadRequestReplica {
	all := b.of(broker)
	return all[len(all)-1].Replicas[0]
}

// fill writes about a megabyte in each of some batches.
func (b *broker) fill(topic string, megabytes int) {
	for range megabytes {
		b.produce(topic, strings.Repeat("x", 999_900))
	}
}

// fillAndCommit also waits for the followers. Until then, a new replica would be in sync without copying anything.
func (b *broker) fillAndCommit(topic string, megabytes int) {
	b.fill(topic, megabytes)

	log := b.partition(topic).Log()
	for log.Bounds().HighWatermark < log.Bounds().End {
		time.Sleep(time.Millisecond)
	}
}

func TestOnlyALeaderReportsRates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.topic("t", 1, 1, []int32{1, 2})
		b := c.reportTo(wire.ReportLoadResponse{IntervalMs: 10_000, SendRate: 1, ReceiveRate: 1})
		c.brokers[1].fill("t", 2)
		leader := c.brokers[1].partition("t")
		leader.Consumed(500)
		time.Sleep(10 * time.Second)

		size := leader.Log().Size()
		if r := b.latest(1); r.Bytes != size || r.BytesIn != size/10 || r.BytesOut != 50 {
			t.Errorf("the leader of %d bytes reports %+v", size, r)
		}
		if r := b.latest(2); r.Bytes != size || r.BytesIn != -1 {
			t.Errorf("the follower reports %+v", r)
		}

		c.elect(1, 2, 1, 2)
		time.Sleep(10 * time.Second)
		if r := b.latest(2); r.BytesIn != -1 {
			t.Errorf("a leader for only a part of the interval reports %+v", r)
		}
	})
}

func TestBrokersReportOnlyWhileTheClusterHasABalancer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.apply(&wire.FeatureLevelRecord{Name: balancing.Feature})
		b := c.reportTo(wire.ReportLoadResponse{IntervalMs: 10_000, SendRate: 1, ReceiveRate: 1})
		time.Sleep(time.Minute)
		if n := len(b.of(1)); n > 0 {
			t.Fatalf("%d reports went to a controller that may not know them", n)
		}

		c.apply(&wire.FeatureLevelRecord{Name: balancing.Feature, FeatureLevel: 1})
		if n := len(b.of(1)); n != 1 {
			t.Errorf("%d reports came when the level was raised", n)
		}
	})
}

func TestOnlyTheBalancersNewReplicasAreThrottled(t *testing.T) {
	const slow, fast = 1_000_000, 1 << 40
	for name, c := range map[string]struct {
		send, receive int64
		byClient      bool
	}{"sender": {slow, fast, false}, "receiver": {fast, slow, false}, "client": {slow, slow, true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				took := moveTwentyMegabytes(t,
					wire.ReportLoadResponse{IntervalMs: 1000, SendRate: c.send, ReceiveRate: c.receive}, c.byClient)
				if c.byClient && took > time.Second || !c.byClient && (took < 17*time.Second || took > 25*time.Second) {
					t.Errorf("the move took %s of virtual time", took)
				}
			})
		})
	}
}

func moveTwentyMegabytes(t *testing.T, answer wire.ReportLoadResponse, byClient bool) time.Duration {
	c := newCluster(t, 3)
	c.topic("t", 1, 1, []int32{1, 2})
	c.brokers[1].fillAndCommit("t", 20)
	c.reportTo(answer)

	began := time.Now()
	if byClient {
		topics := []wire.AlterPartitionReassignmentsRequestReassignableTopic{{
			Name:       "t",
			Partitions: []wire.AlterPartitionReassignmentsRequestReassignablePartition{{Replicas: []int32{1, 3}}},
		}}
		_, err := c.ask(1, &wire.AlterPartitionReassignmentsRequest{Topics: topics})
		must(t, err)
	} else {
		epoch := c.Image().Topic("t").Partitions[0].PartitionEpoch
		order := controller.Order{Topic: id(1), PartitionEpoch: epoch, Replicas: []int32{1, 3}}
		must(t, c.decide(controller.Balance([]controller.Order{order})))
	}

	for synctest.Wait(); c.Image().Topic("t").Partitions[0].Moving() && time.Since(began) < time.Minute; {
		time.Sleep(100 * time.Millisecond)
	}
	return time.Since(began)
}

func TestAThrottledReplicaIsFetchedApartUntilItIsInSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("moved", 1, 1, []int32{1, 2})
		c.topic("busy", 2, 1, []int32{1, 3})
		c.brokers[1].fillAndCommit("moved", 5)
		c.reportTo(wire.ReportLoadResponse{IntervalMs: 1000, SendRate: 1_000_000, ReceiveRate: 1_000_000})

		epoch := c.Image().Topic("moved").Partitions[0].PartitionEpoch
		order := controller.Order{Topic: id(1), PartitionEpoch: epoch, Replicas: []int32{1, 3}}
		must(t, c.decide(controller.Balance([]controller.Order{order})))
		synctest.Wait()

		target := c.brokers[3]
		if replica.ShareFetcher(target.set, target.partition("moved"), target.partition("busy")) {
			t.Error("a partition in sync waits behind the copy")
		}

		time.Sleep(time.Minute)
		if !replica.ShareFetcher(target.set, target.partition("moved"), target.partition("busy")) {
			t.Error("the finished copy keeps a connection of its own")
		}
	})
}

func TestTheBalancerMovesAReplicaToAnotherDirectoryAtItsPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, 2)
		c.topic("t", 1, 1, []int32{1})
		broker := c.brokers[1]
		broker.fill("t", 10)

		move := wire.ReportLoadResponseMove{TopicId: id(1), Path: broker.path(1)}
		b := c.reportTo(wire.ReportLoadResponse{IntervalMs: 1000, SendRate: 1, ReceiveRate: 1_000_000,
			Moves: []wire.ReportLoadResponseMove{move}})
		time.Sleep(4 * time.Second)
		r := b.latest(1)
		if r.Directory != 0 || r.FutureDirectory != 1 || r.FutureBytes == 0 || r.FutureBytes > 7_000_000 {
			t.Errorf("after four seconds, the broker reports %+v", r)
		}

		time.Sleep(10 * time.Second)
		if r := b.latest(1); r.Directory != 1 || r.FutureDirectory != -1 || r.Bytes < 9_999_000 {
			t.Errorf("in the end, the broker reports %+v", r)
		}
	})
}
