package replica_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Tests in this file are named after the cases of Kafka's history that they repeat.

// sever cuts the links from some brokers to another one, or joins them again.
func (c *cluster) sever(to int32, down bool, from ...int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range from {
		c.cut[[2]int32{id, to}] = down
	}
}

// raw returns the bytes of partition 0 of a topic below limit.
func (b *broker) raw(topic string, limit int64) []byte {
	b.c.t.Helper()
	var all []byte
	p := b.partition(topic)
	for at := p.Log().Bounds().Start; at < limit; {
		var s commitlog.Slice
		b.read(p, &s, at, limit)
		all = append(all, s.Bytes()...)
		at = s.NextOffset()
		s.Release()
	}
	return all
}

// converge waits until all replicas have the leader's log, and compares them with the expected values.
func (c *cluster) converge(topic string, leader int32, want string) {
	c.t.Helper()
	l := c.brokers[leader].partition(topic)
	end := l.Log().Bounds().End
	until(c.t, l, "the high watermark", func() bool { return l.HighWatermark() == end })
	for _, b := range c.brokers {
		p := b.partition(topic)
		until(c.t, p, fmt.Sprintf("the leader's log on broker %d", b.id), func() bool { return p.Log().Bounds().End == end && p.Log().LastEpoch() <= l.Log().LastEpoch() })
		if got := fmt.Sprint(b.values(topic, end)); got != want {
			c.t.Errorf("broker %d has %s, want %s", b.id, got, want)
		}
		if !bytes.Equal(b.raw(topic, end), c.brokers[leader].raw(topic, end)) {
			c.t.Errorf("broker %d has other bytes than the leader", b.id)
		}
	}
}

// KAFKA-6361, KIP-279: two brokers lead in turn, and each writes records that the other never gets. Truncation to the
// end of one epoch would leave records of another.
func TestCase1LogsThatDivergeInSeveralEpochsConverge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "a", "b")
		c.converge("t", 1, "[a b]")
		for i := range int32(4) {
			leader := 1 + i%2
			c.sever(1, true, 2, 3)
			c.sever(2, true, 1, 3)
			if i > 0 {
				c.elect(1, leader, all...)
			}
			c.brokers[leader].produce("t", fmt.Sprint(leader, "in", i), "lost")
		}
		c.elect(1, 1, all...)
		c.brokers[1].produce("t", "last")
		c.sever(1, false, 2, 3)
		c.converge("t", 1, "[a b 1in0 lost 1in2 lost last]")
	})
}

// KAFKA-7415: a new leader that has written nothing yet must know where its epoch starts.
func TestCase2FollowerOfALeaderWithoutRecordsIsTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "a")
		c.converge("t", 1, "[a]")
		c.sever(2, true, 1, 3)
		c.elect(1, 2, all...)
		c.brokers[2].produce("t", "of a dead epoch")
		c.elect(1, 1, all...)
		c.converge("t", 1, "[a]")
	})
}

// KAFKA-7164: the follower sees the same leader before and after, and has missed the epochs between.
func TestCase3FollowerThatMissedAnEpochIsTruncated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.sever(1, true, 2)
		c.brokers[1].produce("t", "only on 1 and 3")
		p := c.brokers[3].partition("t")
		until(t, p, "the record on broker 3", func() bool { return p.Log().Bounds().End == 1 })
		c.brokers[3].hold()
		c.elect(1, 2, all...)
		p = c.brokers[1].partition("t")
		until(t, p, "truncation", func() bool { return p.Log().Bounds().End == 0 })
		c.elect(1, 1, all...)
		c.sever(1, false, 2)
		c.brokers[1].produce("t", "another")
		c.brokers[3].release()
		c.converge("t", 1, "[another]")
	})
}

// KAFKA-10706: the follower has an epoch without records, which begins at its end.
func TestCase4EpochWithoutRecordsIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "a")
		c.converge("t", 1, "[a]")
		c.sever(2, true, 1, 3)
		c.elect(1, 2, all...)
		c.elect(1, 1, all...)
		c.brokers[1].produce("t", "b")
		c.converge("t", 1, "[a b]")
		if e := c.brokers[2].partition("t").Log().LastEpoch(); e != 2 {
			t.Errorf("the follower's last epoch is %d, want 2", e)
		}
	})
}

// KAFKA-9491: after a full truncation, the high watermark and the start of the log must fit together.
func TestCase6FollowerBehindItsLeadersStartBeginsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "a", "b")
		c.converge("t", 1, "[a b]")
		c.sever(1, true, 3)
		c.shrink(1, 1, 2)
		last := c.brokers[1].produce("t", "c", "d", "e")
		leader := c.brokers[1].partition("t")
		until(t, leader, "the high watermark", func() bool { return leader.HighWatermark() > last })
		_, err := leader.DeleteRecords(t.Context(), 4)
		must(t, err)
		synctest.Wait() // until a response that was on its way has met the cut link
		c.sever(1, false, 3)
		p := c.brokers[3].partition("t")
		until(t, p, "the rest of the log", func() bool { return p.Log().Bounds().End == 5 && p.HighWatermark() == 5 })
		if b := p.Log().Bounds(); b.Start != 4 || b.HighWatermark != 5 {
			t.Errorf("bounds %+v", b)
		}
		until(t, leader, "the return to the ISR", func() bool { return len(leader.ISR()) == 3 })
		c.elect(1, 3, all...)
		q, out := replica.ReadQuery{Offset: 4, MaxBytes: 1000, MinOne: true, LeaderEpoch: -1, FetchedEpoch: -1}, replica.ReadResult{}
		must(t, p.Read(&q, &out))
		defer out.Data.Release()
		if out.HighWatermark != 5 || out.LogStart != 4 || out.Data.Len() == 0 {
			t.Errorf("the new leader answers %+v", out)
		}
	})
}

// KAFKA-12257: a topic that is deleted and created again has nothing in common with the first one.
func TestCase20TopicOfTheSameNameStartsAnew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "old", "older")
		c.converge("t", 1, "[old older]")
		c.brokers[3].hold()
		c.apply(&wire.RemoveTopicRecord{TopicId: id(1)})
		c.topic("t", 2, 1, []int32{2, 1, 3})
		c.brokers[2].produce("t", "new")
		c.brokers[3].release()
		c.converge("t", 2, "[new]")
	})
}

func TestFollowerThatFellBehindLeavesTheISRAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		leader := c.brokers[1].partition("t")
		c.shrink(1, 1, 2)
		until(t, leader, "the return to the ISR", func() bool { return len(leader.ISR()) == 3 })
	})
}

// A broker that restarts fetches before the controller lets it into any ISR. On an idle partition, nothing else happens
// afterwards that would remind the leader of it.
func TestFollowerReturnsToTheISROfAnIdlePartitionOnceItsBrokerIsActive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		c.brokers[1].produce("t", "a")
		c.converge("t", 1, "[a]")
		fenced := func(f int8) {
			c.apply(&wire.BrokerRegistrationChangeRecord{BrokerId: 3, BrokerEpoch: c.brokers[3].epoch, Fenced: f, LogDirs: []wire.UUID{}})
		}
		fenced(1)
		c.shrink(1, 1, 2)
		time.Sleep(time.Second) // in which the broker fetches
		fenced(-1)
		leader, began := c.brokers[1].partition("t"), time.Now()
		until(t, leader, "the return to the ISR", func() bool { return len(leader.ISR()) == 3 })
		if took := time.Since(began); took > 100*time.Millisecond {
			t.Errorf("it took %v", took)
		}
	})
}

func TestProducersLearnWhatBecameOfTheirRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		b := c.brokers[1]
		if e := <-b.send(1, "committed", time.Minute); e != code.None {
			t.Fatal(e)
		}
		// The leadership ends while a producer waits. Its record is lost, and the leader returns.
		c.sever(1, true, 2, 3)
		answer := b.send(1, "lost", time.Hour)
		c.elect(1, 2, all...)
		if e := <-answer; e != code.NotLeaderOrFollower {
			t.Error(e)
		}
		c.converge("t", 2, "[committed]")
		if e := <-b.send(1, "elsewhere", time.Hour); e != code.NotLeaderOrFollower {
			t.Error(e)
		}
		c.sever(1, false, 2, 3)
		c.elect(1, 1, all...)
		c.converge("t", 1, "[committed]")
		// Too few replicas are left, first while a producer waits, and then before the next one comes. The controller
		// does not hear the leader, which would take the others back: they had all records a moment ago.
		c.sever(1, true, 2, 3)
		c.sever(0, true, 1)
		answer = b.send(1, "alone", time.Hour)
		c.shrink(1, 1)
		close(c.late)
		if e := <-answer; e != code.NotEnoughReplicasAfterAppend {
			t.Error(e)
		}
		if e := <-b.send(1, "refused", time.Hour); e != code.NotEnoughReplicas {
			t.Error(e)
		}
	})
}

// Records of a durable topic are committed once every replica in sync has fsynced them, however slow one of them is. Topics in
// the page cache do not wait for that disk.
func TestDurableRecordsWaitForEveryFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("durable", 1, 1, all, "min.insync.replicas=2", "flush.before.ack=true")
		c.topic("cached", 2, 1, all, "min.insync.replicas=2", "flush.before.ack=false")
		for _, slow := range []int32{3, 1} { // a follower, and the leader
			b := c.brokers[slow]
			p := b.partition("durable")
			b.slow.Stall.Lock()
			before := p.Log().Bounds().End
			answer := c.brokers[1].send(1, "a", time.Hour)
			for _, b := range c.brokers {
				p := b.partition("durable")
				until(t, p, "the record", func() bool { return p.Log().Bounds().End == before+1 })
			}
			if e := <-c.brokers[1].send(2, "a", time.Hour); e != code.None {
				t.Errorf("a record in the page cache: %v", e)
			}
			if hw := c.brokers[1].partition("durable").HighWatermark(); hw != before {
				t.Errorf("the high watermark is %d, and broker %d has only %d records on disk", hw, slow, before)
			}
			select {
			case e := <-answer:
				t.Errorf("the answer is %v before broker %d has fsynced", e, slow)
			default:
			}
			b.slow.Stall.Unlock()
			if e := <-answer; e != code.None {
				t.Error(e)
			}
		}
	})
}

// A leader that hears nobody refuses records. If only the controller is silent, it goes on.
func TestLeaderThatIsCutOffRefusesRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.topic("alone", 2, 1, []int32{1})
		b := c.brokers[1]
		if e := <-b.send(1, "a", time.Minute); e != code.None {
			t.Fatal(e)
		}
		c.sever(1, true, 2, 3)
		b.set.HeardController(time.Now().Add(-sessionTimeout - time.Second))
		b.set.HeardFollower(time.Now())
		answer := b.send(1, "waits", time.Hour)
		select {
		case e := <-answer:
			t.Errorf("with a follower, the answer is %v", e)
		default:
		}
		b.set.HeardFollower(time.Now().Add(-sessionTimeout - time.Second))
		if e := <-b.send(1, "b", time.Hour); e != code.NotLeaderOrFollower {
			t.Error(e)
		}
		if e := <-answer; e != code.NotLeaderOrFollower {
			t.Error(e)
		}
		if e := <-b.send(2, "nobody else has this partition", time.Hour); e != code.None {
			t.Error(e)
		}
		b.set.HeardController(time.Now())
		c.sever(1, false, 2, 3)
		if e := <-b.send(1, "c", time.Hour); e != code.None {
			t.Error(e)
		}
	})
}

// KIP-392: the leader sends consumers to the replica in their rack, which has the same records.
func TestConsumersReadFromTheReplicaInTheirRack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, "replica.selector.class="+replica.RackAware)
		c.topic("t", 1, 1, all)
		c.brokers[1].produce("t", "a", "b")
		for _, b := range c.brokers {
			until(t, b.partition("t"), "the high watermark", func() bool { return b.partition("t").HighWatermark() == 2 })
		}
		fetch := func(from int32, rack string, offset int64) *wire.FetchResponsePartitionData {
			q := wire.NewFetchRequest()
			q.MaxWaitMs, q.MinBytes, q.RackId = 60_000, 1, rack
			q.Topics = []wire.FetchRequestFetchTopic{{TopicId: id(1), Partitions: []wire.FetchRequestFetchPartition{{CurrentLeaderEpoch: -1, LastFetchedEpoch: -1, FetchOffset: offset, PartitionMaxBytes: 1 << 20}}}}
			l, err := c.brokers[2].dial(t.Context(), fmt.Sprint(from))
			must(t, err)
			version, body, err := l.Call(t.Context(), q)
			must(t, err)
			a := wire.NewFetchResponse()
			d := wire.NewDecoder(body)
			a.Decode(&d, version)
			must(t, d.Err())
			return &a.Responses[0].Partitions[0]
		}
		for rack, want := range map[string]int32{"rack1": -1, "rack2": 2, "rack3": 3, "elsewhere": -1, "": -1} {
			p := fetch(1, rack, 0)
			if p.PreferredReadReplica != want || (len(p.Records) == 0) != (want >= 0) {
				t.Errorf("a consumer in %q is sent to %d with %d bytes, want %d", rack, p.PreferredReadReplica, len(p.Records), want)
			}
		}
		records := fetch(1, "", 0).Records
		if p := fetch(2, "rack2", 0); p.ErrorCode != 0 || p.PreferredReadReplica != -1 || !bytes.Equal(p.Records, records) || p.HighWatermark != 2 {
			t.Errorf("the follower answers %+v", p)
		}
		// A consumer that waits at the end of a follower gets new records once they are committed.
		answer := make(chan []byte)
		go func() { answer <- fetch(3, "rack3", 2).Records }()
		c.brokers[1].produce("t", "c")
		if len(<-answer) == 0 {
			t.Error("no records")
		}
	})
}

// configure sets a configuration key of a topic, or of all brokers if topic is empty. An empty value deletes it.
func (c *cluster) configure(topic, key, value string) {
	r := &wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: topic, Name: key}
	if topic == "" {
		r.ResourceType = metadata.BrokerResource
	}
	if value != "" {
		r.Value = &value
	}
	c.apply(r)
}

// A replica that is new on a broker must not take all of the network.
func TestThrottledReplicasCatchUpAtTheGivenRate(t *testing.T) {
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.configure("", side+".replication.throttled.rate", "10")
				c.topic("t", 1, 1, all, side+".replication.throttled.replicas=*", "min.insync.replicas=2")
				c.sever(1, true, 3)
				c.shrink(1, 1, 2)
				c.brokers[1].produce("t", "a", "b")
				leader, late := c.brokers[1].partition("t"), c.brokers[3].partition("t")
				until(t, leader, "replicas in sync are not throttled", func() bool { return leader.HighWatermark() == 2 })
				c.sever(1, false, 3)
				until(t, late, "the first records", func() bool { return late.Log().Bounds().End >= 2 })
				c.shrink(1, 1, 2) // it may have joined
				c.brokers[1].produce("t", "c")
				until(t, leader, "replicas in sync are not throttled", func() bool { return leader.HighWatermark() == 3 })
				if end := late.Log().Bounds().End; end != 2 && !slices.Contains(leader.ISR(), 3) {
					t.Errorf("the throttled replica has %d records", end)
				}
				c.configure("", side+".replication.throttled.rate", "")
				until(t, late, "the rest", func() bool { return late.Log().Bounds().End == 3 })
			})
		})
	}
}

// KIP-113: a partition moves to another log directory of its broker while it is written to and read.
func TestPartitionsMoveBetweenLogDirectoriesWhileTheyAreUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 3, 2)
		c.topic("t", 1, 1, all, "min.insync.replicas=3", "segment.bytes=1000")
		n := 0
		produce := func() {
			n++
			if e := <-c.brokers[1].send(1, fmt.Sprint(n), time.Minute); e != code.None {
				t.Fatal(e)
			}
		}
		for range 20 {
			produce()
		}
		_, err := c.brokers[1].partition("t").DeleteRecords(t.Context(), 5)
		must(t, err)
		for _, b := range c.brokers {
			p := b.partition("t")
			from := p.Directory()
			to := b.path(0)
			if from == (wire.UUID{0: byte(b.id), 15: 200}) {
				to = b.path(1)
			}
			must(t, b.set.Move(p, to))
			for p.Directory() == from {
				produce()
			}
			produce()
		}
		want := c.brokers[1].raw("t", int64(n))
		for _, b := range c.brokers {
			p := b.partition("t")
			until(t, p, "the end", func() bool { return p.HighWatermark() == int64(n) })
			if !bytes.Equal(b.raw("t", int64(n)), want) {
				t.Errorf("broker %d has %v", b.id, b.values("t", int64(n)))
			}
			d := c.Image().Topic("t").Partitions[0]
			if d.Directories[slices.Index(d.Replicas, b.id)] != p.Directory() {
				t.Errorf("the metadata does not name the directory of broker %d", b.id)
			}
		}
		if c.brokers[1].set.Move(c.brokers[1].partition("t"), "/nowhere") == nil {
			t.Error("a directory that does not exist was accepted")
		}
	})
}

// KIP-966: two replicas leave, and the last one loses the end of its log with its power. It must not lead again before
// one that has everything, even if that comes back later.
func TestCase9LastReplicaStandingDoesNotTakeTheOthersWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2", "flush.before.ack=false")
		if e := <-c.brokers[1].send(1, "committed", time.Minute); e != code.None {
			t.Fatal(e)
		}
		c.brokers[3].crash(1, false)
		if e := <-c.brokers[1].send(1, "committed by two", time.Minute); e != code.None {
			t.Fatal(e)
		}
		c.brokers[2].crash(2, false)
		if e := <-c.brokers[1].send(1, "refused", time.Minute); e != code.NotEnoughReplicas {
			t.Fatal(e)
		}
		c.brokers[1].crash(3, true)
		c.brokers[1].start()
		if l := c.Image().Topic("t").Partitions[0].Leader; l != metadata.NoLeader {
			t.Fatalf("broker %d leads, although only broker 2 is known to have everything", l)
		}
		c.brokers[2].start()
		c.brokers[3].start()
		c.leader("t")
		c.converge("t", 2, "[committed committed by two]")
	})
}

// The controller has accepted a larger ISR, but the leader does not know yet. The controller may elect the new member, so
// the high watermark has to wait for it.
func TestCase10HighWatermarkWaitsForReplicasThatMayHaveJoined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		c.sever(1, true, 3)
		c.shrink(1, 1, 2)
		if e := <-c.brokers[1].send(1, "committed", time.Minute); e != code.None {
			t.Fatal(e)
		}
		leader, second := c.brokers[1].partition("t"), c.brokers[2].partition("t")
		c.brokers[1].hold()
		c.sever(1, false, 3)
		until(t, c.brokers[2].partition("t"), "broker 3 in the ISR of the metadata", func() bool { return len(second.ISR()) == 3 })
		c.sever(1, true, 3)
		answer := c.brokers[1].send(1, "not on broker 3", time.Hour)
		c.brokers[1].produce("t", "proves that the leader knows that broker 2 has the one before")
		until(t, second, "the records on broker 2", func() bool { return second.Log().Bounds().End == 3 })
		if hw := leader.HighWatermark(); hw != 1 {
			t.Errorf("the high watermark is %d, and broker 3 has 1 record and may be elected", hw)
		}
		c.elect(1, 3, all...)
		c.brokers[1].release()
		if e := <-answer; e != code.NotLeaderOrFollower {
			t.Error(e)
		}
		c.converge("t", 3, "[committed]")
	})
}

// A leader that was replaced without learning it has missed what the next leader acknowledged. The producer must not take the gap for a loss: it
// would start anew, and write records twice.
func TestLeaderThatHearsNoFollowerDoesNotBlameTheProducer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		b := c.brokers[1]
		if e := <-b.sendAs(&record.Producer{ID: 7}, 1, "a", time.Minute); e != code.None {
			t.Fatal(e)
		}
		later := &record.Producer{ID: 7, Sequence: 5}
		if e := <-b.sendAs(later, 1, "b", time.Minute); e != code.OutOfOrderSequenceNumber {
			t.Errorf("with followers, the answer to a gap is %v", e)
		}
		c.sever(1, true, 2, 3)
		b.set.HeardFollower(time.Now().Add(-sessionTimeout / 2))
		if e := <-b.sendAs(later, 1, "c", time.Minute); e != code.NotLeaderOrFollower {
			t.Errorf("without followers, the answer to a gap is %v", e)
		}
	})
}

// KIP-951: a producer whose records wait when another broker becomes the leader learns from the response where to go.
func TestAWaitingProducerIsToldTheNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, "min.insync.replicas=2")
		c.sever(1, true, 3)
		answer := make(chan *wire.ProduceResponse, 1)
		c.brokers[1].ask(nil, 1, "waits", time.Minute, func(a *wire.ProduceResponse) { answer <- a })
		c.elect(1, 2, 2, 3)
		a := <-answer
		p := a.Responses[0].PartitionResponses[0]
		_, epoch := c.brokers[2].partition("t").Leader()
		if code.Error(p.ErrorCode) != code.NotLeaderOrFollower || p.CurrentLeader.LeaderId != 2 || p.CurrentLeader.LeaderEpoch != epoch {
			t.Errorf("%+v", p)
		}
		if len(a.NodeEndpoints) != 1 || a.NodeEndpoints[0].NodeId != 2 || a.NodeEndpoints[0].Host != "broker2" {
			t.Errorf("%+v", a.NodeEndpoints)
		}
	})
}
