package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// partition waits until a partition is as holds says.
func partition(t *testing.T, c *testcluster.Cluster, topic string, n int32, what string, holds func(p kadm.PartitionDetail) bool) {
	t.Helper()
	adm := kadm.NewClient(c.Client(t))
	var last kadm.PartitionDetail
	defer func() {
		if t.Failed() {
			t.Logf("%s-%d: %+v", topic, n, last)
		}
	}()
	c.Until(t, what, func(ctx context.Context) bool {
		m, err := adm.Metadata(ctx, topic)
		if err != nil {
			return false
		}
		p, ok := m.Topics[topic].Partitions[n]
		last = p
		return ok && p.Err == nil && holds(p)
	})
}

func TestTopicsAreSafeByDefault(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 3, -1)
	partition(t, c, "events", 0, "a topic has three replicas", func(p kadm.PartitionDetail) bool { return len(p.Replicas) == 3 })
	adm := kadm.NewClient(c.Client(t))
	c.Until(t, "min.insync.replicas is 2", func(ctx context.Context) bool {
		r, err := adm.DescribeTopicConfigs(ctx, "events")
		return err == nil && len(r) == 1 && slices.ContainsFunc(r[0].Configs, func(c kadm.Config) bool { return c.Key == "min.insync.replicas" && c.MaybeValue() == "2" })
	})
}

// The first controller's file says what min.insync.replicas is in the whole cluster. Another value in a node's file has no effect,
// and the node says so.
func TestNodesAgreeOnMinInsyncReplicas(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "min.insync.replicas=3")
	c.Stop(3)
	c.Nodes[3].Config = append(c.Nodes[3].Config, "min.insync.replicas=1")
	c.Start(3)
	c.Until(t, "node 3 says that its file differs", func(context.Context) bool {
		return strings.Contains(c.Nodes[3].Log.String(), "event=config_differs file=1 cluster=3")
	})
	if s := c.Nodes[1].Log.String(); strings.Contains(s, "config_differs") {
		t.Error("node 1 says that its file differs")
	}
	c.CreateTopic(t, "events", 1, 3)
	c.InSync(t, "events")
	client := c.Client(t, kgo.DefaultProduceTopic("events"), kgo.DisableIdempotentWrite(), kgo.RequestRetries(0), kgo.RecordRetries(0))
	c.Until(t, "the leader accepts a record", func(ctx context.Context) bool { // it may not know the topic yet
		return client.ProduceSync(ctx, &kgo.Record{Value: []byte("a")}).FirstErr() == nil
	})
	c.Stop(2)
	if err := client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("b")}).FirstErr(); err == nil {
		t.Error("a record was accepted with two replicas in sync")
	}
}

// The committed offsets of a group are where its partition of __consumer_offsets is.
func TestGroupsMoveWithTheirPartition(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 1, 3)
	adm := kadm.NewClient(c.Client(t))
	var at kadm.Offsets
	at.AddOffset("events", 0, 42, 0)
	c.Until(t, "the group commits", func(ctx context.Context) bool { return adm.CommitAllOffsets(ctx, "group", at) == nil })
	coordinator := func() int32 {
		r := adm.FindGroupCoordinators(t.Context(), "group")["group"]
		if r.Err != nil {
			return -1
		}
		return r.NodeID
	}
	check := func(what string) {
		t.Helper()
		adm := kadm.NewClient(c.Client(t)) // the old one still asks the old coordinator
		c.Until(t, "the offset is there "+what, func(ctx context.Context) bool {
			r, err := adm.FetchOffsets(ctx, "group")
			if err != nil {
				return false
			}
			o, ok := r.Lookup("events", 0)
			if ok && o.Err == nil && o.At != 42 {
				t.Fatalf("the committed offset is %d %s", o.At, what)
			}
			return ok && o.Err == nil
		})
	}
	old := coordinator()
	c.Kill(old)
	c.Until(t, "another node has the group", func(context.Context) bool { id := coordinator(); return id >= 0 && id != old })
	check("after the death of its coordinator")
	c.Start(old)
	c.InSync(t, "__consumer_offsets")
	m, err := adm.Metadata(t.Context(), "__consumer_offsets")
	if err != nil {
		t.Fatal(err)
	}
	old = coordinator()
	var req kadm.AlterPartitionAssignmentsReq
	for n := range m.Topics["__consumer_offsets"].Partitions {
		req.Assign("__consumer_offsets", n, []int32{old%3 + 1, (old+1)%3 + 1})
	}
	if r, err := adm.AlterPartitionAssignments(t.Context(), req); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	c.Until(t, "the partition is on other nodes", func(context.Context) bool { id := coordinator(); return id >= 0 && id != old })
	check("after the move")
}

// One of a node's log directories fails. Others lead what it had, and the node goes on with the rest.
func TestALogDirectoryFailsAlone(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "log.dirs=/data,/more")
	c.CreateTopic(t, "events", 12, 3)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	victim := c.Leader(t, "events", 0)
	c.Nodes[victim].Disk.Fail(func(op disk.Op, path string) error {
		if op != disk.OpRead && strings.Contains(path, "more/") {
			return disk.ErrIO
		}
		return nil
	})
	adm := kadm.NewClient(c.Client(t))
	c.Until(t, "the failed directory's replicas are out of sync, and the others in sync", func(ctx context.Context) bool {
		m, err := adm.Metadata(ctx, "events")
		if err != nil {
			return false
		}
		in, out := 0, 0
		for _, p := range m.Topics["events"].Partitions {
			if slices.Contains(p.ISR, victim) {
				in++
			} else if out++; p.Leader < 0 || p.Leader == victim {
				return false
			}
		}
		return in > 0 && out > 0
	})
	more(t, c, acked, 50)
	verify(t, c, "events", stop())
}

// A partition gets two more replicas and then moves to one of them, while a producer goes on.
func TestPartitionsMoveUnderLoad(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 1, 1)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	first := c.Leader(t, "events", 0)
	adm := kadm.NewClient(c.Client(t))
	move := func(to ...int32) {
		t.Helper()
		var req kadm.AlterPartitionAssignmentsReq
		req.Assign("events", 0, to)
		r, err := adm.AlterPartitionAssignments(t.Context(), req)
		if err == nil {
			err = r.Error()
		}
		if err != nil {
			t.Fatal(err)
		}
		partition(t, c, "events", 0, "the move has ended", func(p kadm.PartitionDetail) bool {
			return slices.Equal(p.Replicas, to) && len(p.ISR) == len(to) && p.Leader == to[0]
		})
		more(t, c, acked, 50)
	}
	second, third := first%3+1, (first+1)%3+1
	move(first, second, third)
	move(second, third)
	move(third)
	verify(t, c, "events", stop())
}

// Leaderships return to the preferred replica by themselves.
func TestLeadersReturn(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 6, 3)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	c.Kill(2)
	more(t, c, acked, 50)
	c.Start(2)
	for n := range int32(6) {
		partition(t, c, "events", n, "the preferred replica leads", func(p kadm.PartitionDetail) bool { return p.Leader == p.Replicas[0] })
	}
	more(t, c, acked, 50)
	verify(t, c, "events", stop())
}

// The disk of a leader fills up. The other brokers take over what they have, and producers go on. Only where there is no other
// replica, records are refused.
func TestAFullDiskLosesItsLeaderships(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 3, 3)
	c.CreateTopic(t, "single", 3, 1)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	adm := kadm.NewClient(c.Client(t))
	m, err := adm.BrokerMetadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	victim := m.Controller%3 + 1
	c.Nodes[victim].Disk.SetCapacity(1)
	for n := range int32(3) {
		partition(t, c, "events", n, "the full broker leads nothing", func(p kadm.PartitionDetail) bool { return p.Leader != victim })
	}
	more(t, c, acked, 50)
	client := c.Client(t, kgo.DefaultProduceTopic("single"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.RequestRetries(0), kgo.RecordRetries(0))
	for n := range int32(3) {
		leader := c.Leader(t, "single", n)
		if err := client.ProduceSync(t.Context(), &kgo.Record{Partition: n, Value: make([]byte, 1<<10)}).FirstErr(); (err != nil) != (leader == victim) {
			t.Errorf("a record for broker %d: %v; broker %d is full", leader, err, victim)
		}
	}
	c.Nodes[victim].Disk.SetCapacity(0)
	verify(t, c, "events", stop())
}

// The disk of a leader hangs, and so does every call that needs it. The broker still says so, and others take over, also if it was
// the active controller.
func TestAHungDiskLosesItsLeaderships(t *testing.T) {
	t.Parallel()
	for name, of := range map[string]func(controller int32) int32{
		"a broker": func(c int32) int32 { return c%3 + 1 }, "the active controller": func(c int32) int32 { return c },
	} {
		t.Run(name, func(t *testing.T) {
			c := testcluster.Start(t, 3)
			c.CreateTopic(t, "events", 3, 3)
			acked, stop := load(t, c, "events")
			more(t, c, acked, 50)
			m, err := kadm.NewClient(c.Client(t)).BrokerMetadata(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			victim := of(m.Controller)
			release := make(chan struct{})
			t.Cleanup(sync.OnceFunc(func() { close(release) }))
			c.Nodes[victim].Disk.Fail(func(disk.Op, string) error { <-release; return nil })
			for n := range int32(3) {
				partition(t, c, "events", n, "the broker with the hung disk leads nothing", func(p kadm.PartitionDetail) bool { return p.Leader != victim })
			}
			more(t, c, acked, 50)
			verify(t, c, "events", stop())
		})
	}
}

// set changes configs, given as key=value, of one broker, or the default of all if the id is 0.
func set(t *testing.T, adm *kadm.Client, id int32, configs ...string) {
	t.Helper()
	var brokers []int32
	if id > 0 {
		brokers = append(brokers, id)
		for known := false; !known && t.Context().Err() == nil; { // the client may have asked a node that did not know the broker yet
			m, err := adm.BrokerMetadata(t.Context())
			known = err == nil && slices.ContainsFunc(m.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == id })
		}
	}
	var changes []kadm.AlterConfig
	for _, kv := range configs {
		key, value, _ := strings.Cut(kv, "=")
		changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
	}
	r, err := adm.AlterBrokerConfigs(t.Context(), changes, brokers...)
	for _, one := range r {
		err = errors.Join(err, one.Err)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A throttled move goes on for as long as its rate wants, and can be cancelled. Then everything is as before.
func TestAThrottledMoveIsCancelled(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 1, 2, "leader.replication.throttled.replicas=*", "follower.replication.throttled.replicas=*")
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	adm := kadm.NewClient(c.Client(t))
	set(t, adm, 0, "leader.replication.throttled.rate=1", "follower.replication.throttled.rate=1")
	m, err := adm.Metadata(t.Context(), "events")
	if err != nil {
		t.Fatal(err)
	}
	before := m.Topics["events"].Partitions[0].Replicas
	third := 6 - before[0] - before[1]
	alter := func(change func(*kadm.AlterPartitionAssignmentsReq)) {
		t.Helper()
		var req kadm.AlterPartitionAssignmentsReq
		change(&req)
		r, err := adm.AlterPartitionAssignments(t.Context(), req)
		if err == nil {
			err = r.Error()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	alter(func(r *kadm.AlterPartitionAssignmentsReq) { r.Assign("events", 0, []int32{before[0], third}) })
	more(t, c, acked, 200)
	c.Until(t, "the move is listed", func(ctx context.Context) bool {
		moves, err := adm.ListPartitionReassignments(ctx, kadm.TopicsSet{"events": {0: {}}})
		p := moves["events"][0]
		return err == nil && slices.Equal(p.AddingReplicas, []int32{third}) && slices.Equal(p.RemovingReplicas, before[1:])
	})
	alter(func(r *kadm.AlterPartitionAssignmentsReq) { r.CancelAssign("events", 0) })
	partition(t, c, "events", 0, "the old replicas are back", func(p kadm.PartitionDetail) bool { return slices.Equal(p.Replicas, before) && len(p.ISR) == 2 })
	c.Until(t, "the new replica is gone", func(ctx context.Context) bool {
		dirs, err := adm.DescribeBrokerLogDirs(ctx, third, nil)
		_, has := dirs.Lookup("/data", "events", 0)
		return err == nil && !has
	})
	verify(t, c, "events", stop())
}

// A replica moves to another log directory of its broker under load, and is there after a crash.
func TestReplicasMoveBetweenLogDirectories(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "log.dirs=/data,/more")
	c.CreateTopic(t, "events", 1, 3)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	adm := kadm.NewClient(c.Client(t))
	leader := c.Leader(t, "events", 0)
	in := func(dir string) bool {
		dirs, err := adm.DescribeBrokerLogDirs(t.Context(), leader, nil)
		p, has := dirs.Lookup(dir, "events", 0)
		return err == nil && has && !p.IsFuture
	}
	to := "/more"
	if in(to) {
		to = "/data"
	}
	var req kadm.AlterReplicaLogDirsReq
	req.Add(to, kadm.TopicsSet{"events": {0: {}}})
	r, err := adm.AlterBrokerReplicaLogDirs(t.Context(), leader, req)
	if err != nil {
		t.Fatal(err)
	}
	r.Each(func(r kadm.AlterReplicaLogDirsResponse) {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	})
	c.Until(t, "the replica is in "+to, func(context.Context) bool { return in(to) })
	more(t, c, acked, 50)
	c.Kill(leader)
	more(t, c, acked, 50)
	c.Start(leader)
	c.Until(t, "the replica is still in "+to, func(context.Context) bool { return in(to) })
	verify(t, c, "events", stop())
}

// A broker whose log directories are cordoned takes no new replicas, and keeps those it has.
func TestCordonedBrokersTakeNoNewReplicas(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "old", 3, 3)
	adm := kadm.NewClient(c.Client(t))
	topics := 0
	taken := func(ctx context.Context) (n int) { // replicas of a new topic on broker 3
		topics++
		name := fmt.Sprint("new", topics)
		c.CreateTopic(t, name, 6, 1)
		m, err := adm.Metadata(ctx, name)
		if err != nil || len(m.Topics[name].Partitions) != 6 {
			return -1
		}
		for _, p := range m.Topics[name].Partitions {
			if slices.Contains(p.Replicas, 3) {
				n++
			}
		}
		return n
	}
	set(t, adm, 3, "cordoned.log.dirs=*")
	c.Until(t, "broker 3 takes nothing new", func(ctx context.Context) bool { return taken(ctx) == 0 })
	set(t, adm, 3, "cordoned.log.dirs=")
	c.Until(t, "broker 3 takes its share again", func(ctx context.Context) bool { return taken(ctx) >= 2 })
	c.InSync(t, "old")
}
