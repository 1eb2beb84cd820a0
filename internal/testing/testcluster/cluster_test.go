package testcluster_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// load produces numbered records one after another until stop is called, which returns the acknowledged ones.
func load(t *testing.T, c *testcluster.Cluster, topic string) (acked func() int, stop func() []string) {
	t.Helper()
	client := c.Client(t, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	ctx, cancel := context.WithCancel(context.Background())
	var mu sync.Mutex
	var list []string
	var longest time.Duration
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		last := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			value := fmt.Sprint(i)
			if err := client.ProduceSync(ctx, &kgo.Record{Value: []byte(value)}).FirstErr(); err != nil {
				if ctx.Err() == nil {
					t.Errorf("record %s: %v", value, err)
				}
				return
			}
			longest, last = max(longest, time.Since(last)), time.Now()
			mu.Lock()
			list = append(list, value)
			mu.Unlock()

			if testing.Short() { // a lighter load, which leaves the processors to other tests
				backoff.Sleep(ctx, 2*time.Millisecond)
			}
		}
	}()
	acked = func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(list)
	}
	return acked, func() []string {
		cancel()
		<-ended
		t.Logf("%d records were acknowledged, and the longest gap was %s", len(list), longest)
		return list
	}
}

// verify reads the topic from the start, and fails the test if an acknowledged record is missing or duplicated.
func verify(t *testing.T, c *testcluster.Cluster, topic string, acked []string) {
	t.Helper()
	client := c.Client(t, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	missing, seen := map[string]bool{}, map[string]int{}
	for _, v := range acked {
		missing[v] = true
	}
	for len(missing) > 0 && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			seen[string(r.Value)]++
			delete(missing, string(r.Value))
		})
	}
	if len(missing) > 0 {
		t.Errorf("%d of %d acknowledged records are lost", len(missing), len(acked))
	}
	for v, n := range seen {
		if n > 1 {
			t.Errorf("record %s is there %d times", v, n)
		}
	}
}

// more waits until n more records are acknowledged.
func more(t *testing.T, c *testcluster.Cluster, acked func() int, n int) {
	t.Helper()
	want := acked() + n
	c.Until(t, "clients go on", func(context.Context) bool { return acked() >= want })
}

// The leader's machine loses power, or its process is killed. Nothing that was acknowledged is lost, and clients go on by
// themselves. The dead node comes back and takes part again.
func TestADeadLeaderLosesNothing(t *testing.T) {
	t.Parallel()
	for _, how := range []string{"kill", "power"} {
		t.Run(how, func(t *testing.T) {
			c := testcluster.Start(t, 3)
			c.CreateTopic(t, "events", 3, 3, "min.insync.replicas=2")
			acked, stop := load(t, c, "events")
			more(t, c, acked, 100)
			for range 3 {
				leader := c.Leader(t, "events", 0)
				if how == "kill" {
					c.Kill(leader)
				} else {
					c.PowerOff(leader)
				}
				more(t, c, acked, 100)
				c.Start(leader)
				c.InSync(t, "events")
			}
			verify(t, c, "events", stop())
		})
	}
}

// Nodes restart one after another. Clients hardly notice.
func TestARollingRestart(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 3, 3, "min.insync.replicas=2")
	acked, stop := load(t, c, "events")
	for id := range int32(3) {
		more(t, c, acked, 100)
		c.Stop(id + 1)
		more(t, c, acked, 100)
		c.Start(id + 1)
		c.InSync(t, "events")
	}
	verify(t, c, "events", stop())
}

// voters returns the ids of the nodes that vote, as the active controller knows them.
func voters(t *testing.T, c *testcluster.Cluster) (ids []int32) {
	t.Helper()
	for id := range directories(t, c) {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

// directories returns the directory id of each voter.
func directories(t *testing.T, c *testcluster.Cluster) (of map[int32][16]byte) {
	t.Helper()
	c.Until(t, "a controller answers", func(ctx context.Context) bool {
		r, err := kmsg.NewPtrDescribeQuorumRequest(), error(nil)
		topic := kmsg.NewDescribeQuorumRequestTopic()
		topic.Topic, topic.Partitions = "__cluster_metadata", []kmsg.DescribeQuorumRequestTopicPartition{{}}
		r.Topics = append(r.Topics, topic)
		a, err := r.RequestWith(ctx, c.Client(t))
		if err != nil || a.ErrorCode != 0 || len(a.Topics) == 0 || a.Topics[0].Partitions[0].ErrorCode != 0 {
			return false
		}
		of = map[int32][16]byte{}
		for _, v := range a.Topics[0].Partitions[0].CurrentVoters {
			of[v.ReplicaID] = v.ReplicaDirectoryID
		}
		return true
	})
	return of
}

// A node that was alone gets company: others join without any command, and get votes in pairs.
func TestGrowingFromOneNodeToThree(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 0)
	c.Add(1)
	c.Start()
	c.CreateTopic(t, "old", 1, 1)
	acked, stop := load(t, c, "old")
	more(t, c, acked, 10)
	c.Add(2, "controller.quorum.bootstrap.servers=node1:9093")
	c.Start(2)
	if got := voters(t, c); !slices.Equal(got, []int32{1}) {
		t.Errorf("of two nodes, %v vote", got)
	}
	c.Add(3, "controller.quorum.bootstrap.servers=node1:9093,node2:9093")
	c.Start(3)
	c.Until(t, "three nodes vote", func(context.Context) bool { return slices.Equal(voters(t, c), []int32{1, 2, 3}) })
	c.CreateTopic(t, "new", 3, 3)
	more(t, c, acked, 10)
	verify(t, c, "old", stop())
	acked, stop = load(t, c, "new")
	more(t, c, acked, 10)
	c.Kill(1)
	more(t, c, acked, 10)
	verify(t, c, "new", stop())
}

// It is enough to name any node of the cluster, even at its address for other brokers.
func TestJoiningThroughABroker(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.Add(4, "controller.quorum.bootstrap.servers=node2:9094")
	c.Start(4)
	c.Add(5, "controller.quorum.bootstrap.servers=node4:9094") // it does not vote
	c.Start(5)
}

// When most controllers are down, a node that is left still serves clients, and says what is wrong.
func TestReadyWithoutAController(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3)
	c.Nodes[3].Config = append(c.Nodes[3].Config, "admin.listener=node3:9644")
	c.Start()
	c.Kill(1)
	c.Kill(2)
	web := http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
	c.Until(t, "node 3 misses the controller", func(context.Context) bool {
		resp, err := web.Get("http://node3:9644/readyz")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		text, _ := io.ReadAll(resp.Body)
		return resp.StatusCode == http.StatusOK && strings.Contains(string(text), "no active controller")
	})
	c.Kill(3) // a clean stop would wait for a controller
}

// Brokers and controllers can be separate processes.
func TestSeparateRoles(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 0)
	const servers = "controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093"
	for id := range int32(3) {
		c.Add(id+1, servers, "process.roles=controller", fmt.Sprintf("listeners=CONTROLLER://node%d:9093", id+1))
	}
	for id := range int32(3) {
		c.Add(id+4, servers, "process.roles=broker", fmt.Sprintf("listeners=PLAINTEXT://node%d:9092,REPLICATION://node%d:9094", id+4, id+4))
	}
	c.Start()
	c.CreateTopic(t, "events", 3, 3)
	acked, stop := load(t, c, "events")
	more(t, c, acked, 10)
	c.Kill(c.Leader(t, "events", 0))
	more(t, c, acked, 10)
	c.Kill(1)
	more(t, c, acked, 10)
	verify(t, c, "events", stop())
}

// A node whose disk was replaced comes back by itself, with a new vote and all its replicas.
func TestANodeWithANewDiskRejoins(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "events", 3, 3, "min.insync.replicas=2")
	acked, stop := load(t, c, "events")
	for id := range int32(3) {
		more(t, c, acked, 50)
		old := directories(t, c)[id+1]
		c.Kill(id + 1)
		c.Nodes[id+1].Disk = disk.NewMem(uint64(10 + id))
		more(t, c, acked, 50)
		c.Start(id + 1)
		c.InSync(t, "events")
		c.Until(t, "the new disk has a vote", func(context.Context) bool {
			now := directories(t, c)
			return len(now) == 3 && now[id+1] != old
		})
	}
	verify(t, c, "events", stop())
}

// Two nodes that were alone cannot become one cluster. The one with the higher id says so and ends.
func TestDataOfTwoClustersIsRefusedByName(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 0)
	c.Add(1)
	c.Add(2)
	c.Start()
	c.Stop(1, 2)
	for _, n := range c.Nodes {
		n.Config = append(n.Config, "controller.quorum.bootstrap.servers=node1:9093,node2:9093")
	}
	c.Start(1)
	if err := c.Nodes[2].Start(); err != nil {
		t.Fatal(err)
	}
	if err := c.Nodes[2].Ended(); err == nil || !strings.Contains(err.Error(), "node 1 at node1:9093 belongs to cluster") {
		t.Errorf("node 2 ended with %v", err)
	}
}

// The first node that finds out says which nodes cannot be in one cluster.
func TestANodeIDUsedTwiceIsRefusedByName(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 2)
	c.Nodes[2].Config = append(c.Nodes[2].Config, "node.id=1")
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	ended := make(chan error, 2)
	for _, n := range c.Nodes {
		go func() { ended <- n.Ended() }()
	}
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "have the same node.id=1") {
		t.Errorf("ended with %v", err)
	}
	for _, n := range c.Nodes {
		n.Cancel() // the other one may be waiting for it
	}
	<-ended
}

// A copy of a node's disk cannot run beside the node, whichever of the two starts later, and whatever their roles are. A disk that
// moves to another machine can.
func TestACopiedDiskIsRefusedByName(t *testing.T) {
	t.Parallel()
	for _, roles := range []string{"broker,controller", "broker", "controller"} {
		t.Run(roles, func(t *testing.T) {
			c := testcluster.Start(t, 3)
			original := c.Add(4, "controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093")
			if roles == "broker,controller" {
				original = c.Nodes[3]
			}
			at := func(host string) []string {
				listeners := fmt.Sprintf("CONTROLLER://%[1]s:9093,PLAINTEXT://%[1]s:9092,REPLICATION://%[1]s:9094", host)
				switch roles {
				case "broker":
					_, listeners, _ = strings.Cut(listeners, ",")
				case "controller":
					listeners, _, _ = strings.Cut(listeners, ",")
				}
				return []string{fmt.Sprintf("node.id=%d", original.ID), "process.roles=" + roles, "listeners=" + listeners}
			}
			original.Config = append(original.Config, at(fmt.Sprint("node", original.ID))...)
			if roles != "broker,controller" {
				c.Start(original.ID)
			}
			c.CreateTopic(t, "events", 3, 3)
			acked, stop := load(t, c, "events")
			more(t, c, acked, 10)
			copied := c.Add(9, append([]string{"controller.quorum.bootstrap.servers=node1:9093,node2:9093,node3:9093"}, at("node9")...)...)
			refused := func(n *testcluster.Node, other string) {
				t.Helper()
				if err := n.Start(); err != nil {
					t.Fatal(err)
				}
				if err := n.Ended(); err == nil || !strings.Contains(err.Error(), other) || !strings.Contains(err.Error(), "one disk is a copy of the other") {
					t.Errorf("node %d ended with %v", n.ID, err)
				}
			}
			copied.Disk = original.Disk.Clone(9)
			refused(copied, fmt.Sprintf("node %d at node%[1]d:909", original.ID))
			more(t, c, acked, 10)
			c.Stop(original.ID)
			copied.Disk = original.Disk.Clone(9)
			c.Start(copied.ID)
			c.Until(t, "the others know the new address", func(context.Context) bool {
				for id := int32(1); id <= 2; id++ {
					image := c.Nodes[id].Run().Metadata()
					if r := image.Broker(original.ID); roles != "controller" && (r == nil || r.Endpoints[0].Host != "node9") {
						return false
					}
					if r := image.Controller(original.ID); roles != "broker" && (r == nil || r.EndPoints[0].Host != "node9") {
						return false
					}
				}
				return true
			})
			refused(original, fmt.Sprintf("node %d at node9:909", original.ID))
			more(t, c, acked, 10)
			verify(t, c, "events", stop())
		})
	}
}

// All nodes get new addresses while they are stopped, and their files name the new ones.
func TestAClusterMovesToOtherAddresses(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "old", 1, 3)
	c.Stop(1, 2, 3)
	for id := range int32(3) {
		id++
		moved := c.Add(10+id, fmt.Sprint("node.id=", id), "controller.quorum.bootstrap.servers=node11:9093,node12:9093,node13:9093")
		moved.Disk = c.Nodes[id].Disk
	}
	c.Start(11, 12, 13)
	c.CreateTopic(t, "new", 1, 3)
}

// Without a listener for controllers, the one between brokers serves them too, while clients wait until the node is ready.
func TestOneListenerIsEnough(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 0)
	for id := range int32(3) {
		addr := fmt.Sprintf("127.0.0.1:%d9092", id+1)
		c.Add(id+1, "controller.listener.names=", "inter.broker.listener.name=", "listeners=PLAINTEXT://"+addr).Addr = addr
	}
	c.Start(1) // alone, as klamm config init has it
	c.CreateTopic(t, "old", 1, 1)
	acked, stop := load(t, c, "old")
	for _, id := range []int32{2, 3} {
		c.Nodes[id].Config = append(c.Nodes[id].Config, "controller.quorum.bootstrap.servers=127.0.0.1:19092")
		c.Start(id)
	}
	c.Until(t, "three nodes vote", func(context.Context) bool { return slices.Equal(voters(t, c), []int32{1, 2, 3}) })
	more(t, c, acked, 10)
	for id := range int32(3) {
		c.Stop(id + 1)
		c.Start(id + 1)
	}
	more(t, c, acked, 10)
	verify(t, c, "old", stop())
}

// The disk of a leader hangs or is full. Others take over, and clients go on.
func TestALeaderThatCannotWriteIsReplaced(t *testing.T) {
	t.Parallel()
	t.Run("hung", func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "events", 1, 3, "min.insync.replicas=2")
		acked, stop := load(t, c, "events")
		more(t, c, acked, 50)
		leader := c.Leader(t, "events", 0)
		free := make(chan struct{})
		c.Nodes[leader].Disk.Fail(func(op disk.Op, _ string) error {
			if op != disk.OpRead {
				<-free
			}
			return nil
		})
		more(t, c, acked, 50)
		close(free)
		verify(t, c, "events", stop())
	})
	t.Run("full", func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "events", 1, 3, "min.insync.replicas=2")
		acked, stop := load(t, c, "events")
		more(t, c, acked, 50)
		mem := c.Nodes[c.Leader(t, "events", 0)].Disk
		mem.Fail(func(op disk.Op, name string) error {
			if op == disk.OpWrite && strings.Contains(name, "events") {
				return disk.ErrFull
			}
			return nil
		})
		more(t, c, acked, 50)
		mem.Fail(nil)
		verify(t, c, "events", stop())
	})
}

// readyz returns the status and the text of a node's /readyz.
func readyz(t *testing.T, c *testcluster.Cluster, id int32) (int, string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: c.Dial, DisableKeepAlives: true}}
	r, err := client.Get(fmt.Sprintf("http://node%d:9644/readyz", id))
	if err != nil {
		return 0, err.Error()
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(text)
}

// A rolling restart can rely on /readyz: a node is ready once its replicas are in sync again.
func TestReadyzTellsWhenTheNextNodeMayStop(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3)
	for id, n := range c.Nodes {
		n.Config = append(n.Config, fmt.Sprintf("admin.listener=node%d:9644", id))
	}
	if err := c.Nodes[1].Start(); err != nil {
		t.Fatal(err)
	}
	c.Until(t, "node 1 names those that it waits for", func(context.Context) bool {
		status, text := readyz(t, c, 1)
		return status == 503 && strings.Contains(text, "node2:9093 (connection refused), node3:9093 (connection refused)")
	})
	c.Start(2, 3)
	c.Nodes[1].Await()
	c.CreateTopic(t, "events", 3, 3)
	for id := range c.Nodes {
		c.Until(t, "all nodes are ready", func(context.Context) bool { status, _ := readyz(t, c, id); return status == 200 })
	}
	// Node 3 comes back with an empty disk while nobody sends it anything.
	c.Kill(3)
	c.Nodes[3].Disk = disk.NewMem(3)
	var hold atomic.Bool
	hold.Store(true)
	c.Nodes[3].Disk.Fail(func(op disk.Op, name string) error {
		if op == disk.OpWrite && strings.Contains(name, "events") && hold.Load() {
			return disk.ErrFull
		}
		return nil
	})
	acked, stop := load(t, c, "events")
	more(t, c, acked, 50)
	c.Start(3)
	if status, text := readyz(t, c, 3); status != 503 || !strings.Contains(text, "not in sync again since the start: 3 (events-") {
		t.Errorf("%d %s", status, text)
	}
	hold.Store(false)
	c.Until(t, "node 3 is ready", func(context.Context) bool { status, _ := readyz(t, c, 3); return status == 200 })
	verify(t, c, "events", stop())
}

// A node can be stopped while it waits for others.
func TestAWaitingNodeStopsAtOnce(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3)
	if err := c.Nodes[1].Start(); err != nil {
		t.Fatal(err)
	}
	c.Stop(1)
}

// The directory of a single node of version 0.2 becomes that of the first node of a cluster.
func TestDataOfVersion02BecomesNode1(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 0)
	old := os.DirFS("../../storage/commitlog/testdata/0.2/clean")
	mem := c.Add(1, "offsets.topic.num.partitions=1").Disk
	err := fs.WalkDir(old, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return errors.Join(err, mem.MkdirAll(path.Join("/data", name)))
		}
		data, err := fs.ReadFile(old, name)
		if err != nil {
			return err
		}
		f, err := mem.Create(path.Join("/data", name))
		if err != nil {
			return err
		}
		_, err = f.WriteAt(data, 0)
		return errors.Join(err, f.Close())
	})
	if err != nil {
		t.Fatal(err)
	}
	c.Start()
	c.Add(2, "controller.quorum.bootstrap.servers=node1:9093", "offsets.topic.num.partitions=1")
	c.Add(3, "controller.quorum.bootstrap.servers=node1:9093", "offsets.topic.num.partitions=1")
	c.Start(2, 3)
	c.Until(t, "three nodes vote", func(context.Context) bool { return slices.Equal(voters(t, c), []int32{1, 2, 3}) })
	client := c.Client(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(39)}}), kgo.DefaultProduceTopic("orders"))
	if got := client.PollFetches(t.Context()).Records(); len(got) != 1 || string(got[0].Value) != "40" {
		t.Errorf("the last record is %v", got)
	}
	if err := client.ProduceSync(t.Context(), &kgo.Record{Value: []byte("41")}).FirstErr(); err != nil {
		t.Error(err)
	}
	offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), "readers")
	if o, ok := offsets.Lookup("orders", 0); err != nil || !ok || o.At != 20 {
		t.Errorf("group readers: %v, %v", offsets, err)
	}
	c.CreateTopic(t, "new", 1, 3)
}

// A cluster begins with one snapshot, which each voter has written by itself.
func TestAllVotersBeginWithTheSameSnapshot(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 5)
	var first []byte
	for id, n := range c.Nodes {
		f, err := n.Disk.Open("/data/__cluster_metadata-0/00000000000000000002-0000000001.checkpoint")
		if err != nil {
			t.Fatalf("node %d: %v", id, err)
		}
		size, err := f.Size()
		if err != nil {
			t.Fatal(err)
		}
		b := make([]byte, size)
		if _, err := f.ReadAt(b, 0); err != nil && err != io.EOF {
			t.Fatal(err)
		}
		if err := f.Close(); err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = b
		}
		if !slices.Equal(b, first) || size == 0 {
			t.Errorf("node %d has another snapshot", id)
		}
	}
	if got := voters(t, c); !slices.Equal(got, []int32{1, 2, 3, 4, 5}) {
		t.Errorf("%v vote", got)
	}
}

// The cluster and its voters keep the ids that klamm format has assigned.
func TestIDsAssignedBeforehandAreKept(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3)
	const cluster = "4L6g3nShT-eMCtK--X86sw"
	want := map[int32][16]byte{}
	for id, n := range c.Nodes {
		cfg, err := nodeconfig.Read(nodeconfig.Source{Overrides: n.Config, InsecureListen: true})
		if err != nil {
			t.Fatal(err)
		}
		if id != 2 { // one has none, and learns it from the others
			cfg.ClusterID = cluster
		}
		directory := [16]byte{0: byte(id), 6: 0x40, 8: 0x80}
		want[id] = directory
		if _, err := node.Format(cfg, node.Host{Disk: n.Disk}, []string{base64.RawURLEncoding.EncodeToString(directory[:])}); err != nil {
			t.Fatal(err)
		}
	}
	c.Start()
	for id, n := range c.Nodes {
		if got := n.Run().Info().ClusterID; got != cluster {
			t.Errorf("node %d is in cluster %s", id, got)
		}
	}
	if got := directories(t, c); !maps.Equal(got, want) {
		t.Errorf("the voters are %v, want %v", got, want)
	}
}

// A broker tells clients that ask for partitions by an old epoch who leads them now (KIP-951). It names each leader once: the Java client
// ends with an error otherwise.
func TestResponsesNameEachNewLeaderOnce(t *testing.T) {
	t.Parallel()
	const partitions = 12
	c := testcluster.Start(t, 3)
	c.CreateTopic(t, "moved", partitions, 3)
	c.InSync(t, "moved")
	client := c.Client(t)
	var topics kadm.TopicDetails
	c.Until(t, "the client knows the topic's id", func(ctx context.Context) bool { // it may ask a broker that learns of it later
		var err error
		topics, err = kadm.NewClient(client).ListTopics(ctx, "moved")
		return err == nil && topics["moved"].Err == nil
	})
	id, group, member := topics["moved"].ID, "g", "AAAAAAAAAAAAAAAAAAAAAQ"
	fetch, topic := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopic()
	share, shared := kmsg.NewPtrShareFetchRequest(), kmsg.NewShareFetchRequestTopic()
	topic.Topic, topic.TopicID, shared.TopicID = "moved", id, id
	for i := range int32(partitions) {
		p, s := kmsg.NewFetchRequestTopicPartition(), kmsg.NewShareFetchRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.PartitionMaxBytes, s.Partition = i, 0, 1000, i
		topic.Partitions, shared.Partitions = append(topic.Partitions, p), append(shared.Partitions, s)
	}
	fetch.Topics, fetch.MaxBytes = append(fetch.Topics, topic), 10_000
	share.GroupID, share.MemberID, share.Topics, share.MaxBytes, share.MaxRecords = &group, &member, append(share.Topics, shared), 10_000, 10

	c.Kill(3)
	var named [2][]int32
	asked := 2
	c.Until(t, "others lead what broker 3 has led", func(ctx context.Context) bool {
		asked = 3 - asked // on a busy machine, one of the two may lead everything for a while
		named = [2][]int32{}
		a, err := fetch.RequestWith(ctx, client.Broker(asked))
		if err != nil {
			return false
		}
		for _, b := range a.Brokers {
			named[0] = append(named[0], b.NodeID)
		}
		s, err := share.RequestWith(ctx, client.Broker(asked))
		if err != nil {
			return false
		}
		for _, b := range s.NodeEndpoints {
			named[1] = append(named[1], b.NodeID)
		}
		other := int32(3 - asked)
		return slices.Contains(named[0], other) && slices.Contains(named[1], other) && !slices.Contains(named[1], 3)
	})
	for i, nodes := range named {
		if slices.Sort(nodes); len(slices.Compact(slices.Clone(nodes))) != len(nodes) {
			t.Errorf("response %d names the leaders %v", i, nodes)
		}
	}
}
