// Package testcluster runs whole clusters in one process, for tests: each node has a disk in memory, and nodes and clients
// talk over a network in memory. Nodes can be stopped, killed and started again:
//
//	c := testcluster.Start(t, 3)
//	client := c.Client(t, kgo.DefaultProduceTopic("events"))
//	…
//	c.Kill(c.Leader(t, "events", 0))
package testcluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/objectstore"
	"github.com/klamm/klamm/internal/testing/advertise"
	"github.com/klamm/klamm/internal/testing/skew"
)

// Patience is how long tests wait for what must happen. Only a test that fails takes that long.
const Patience = 2 * time.Minute

// Cluster is a cluster in this process.
type Cluster struct {
	// Nodes are the nodes by id, from 1 on.
	Nodes map[int32]*Node
	// Store is the object store of the nodes that enable tiered storage, from their next start on. It may be nil.
	Store objectstore.Store
	// Levels are the feature levels that the nodes report to clients in place of their own.
	Levels advertise.Levels

	tb      testing.TB
	net     *network
	clients *machine
}

// Node is a node of a Cluster.
type Node struct {
	// ID is the node's id.
	ID int32
	// Addr is the address for clients.
	Addr string
	// Disk is the node's disk. A killed node continues with a copy of it.
	Disk *disk.Mem
	// Config are lines for the node's properties file, which are read at its next start. They override the defaults.
	Config []string
	// Dial, if it is not nil, connects the node to others from its next start on. connect is how it is done otherwise.
	Dial func(ctx context.Context, addr string, connect func() (net.Conn, error)) (net.Conn, error)
	// Memory is how many bytes of memory the node claims to have from its next start on; 0 means unknown.
	Memory int64
	// Log has everything that the node has logged, over all of its lives.
	Log *Log
	// Metrics has the metrics of its current life.
	Metrics *prometheus.Registry

	c       *Cluster
	machine *machine
	clock   skew.Clock
	config  nodeconfig.Config // of the current life
	node    node.Node         // of the current life; nil if it is not running
	stop    context.CancelFunc
	ended   chan struct{}
	err     *error // what Run returned
}

// New returns a cluster whose nodes 1 to n are not running yet. config are lines for the properties files of all nodes. When the
// test ends, all nodes are stopped.
func New(tb testing.TB, n int, config ...string) *Cluster {
	c := &Cluster{Nodes: map[int32]*Node{}, tb: tb, net: newNetwork()}
	c.clients = c.net.machine()
	var servers []string
	for id := range int32(n) {
		servers = append(servers, fmt.Sprintf("node%d:9093", id+1))
	}
	for id := range int32(n) {
		c.Add(id+1, append([]string{"controller.quorum.bootstrap.servers=" + strings.Join(servers, ",")}, config...)...)
	}
	tb.Cleanup(func() {
		var wg sync.WaitGroup
		for _, n := range c.Nodes {
			wg.Go(func() { n.end() })
		}
		wg.Wait()
		if tb.Failed() {
			for _, n := range c.Nodes {
				tb.Logf("node %d said:\n%s", n.ID, n.Log)
			}
		}
	})
	return c
}

// Start returns a cluster of n nodes that are ready.
func Start(tb testing.TB, n int, config ...string) *Cluster {
	tb.Helper()
	c := New(tb, n, config...)
	c.Start()
	return c
}

// StartWithOneVoter is like Start, but only node 1 is a controller. Once it has stopped, nobody can fence the others.
func StartWithOneVoter(tb testing.TB, n int, config ...string) *Cluster {
	tb.Helper()
	c := New(tb, 1, config...)
	for id := int32(2); id <= int32(n); id++ {
		c.Add(id, append([]string{
			"process.roles=broker",
			fmt.Sprintf("listeners=PLAINTEXT://node%d:9092,REPLICATION://node%[1]d:9094", id),
			"controller.quorum.bootstrap.servers=node1:9093",
		}, config...)...)
	}

	c.Start()
	return c
}

// Add adds a node with an empty disk, which is not running yet. Clients reach it at nodeID:9092, and other nodes at nodeID:9093.
func (c *Cluster) Add(id int32, config ...string) *Node {
	n := &Node{ID: id, Addr: fmt.Sprintf("node%d:9092", id), Disk: disk.NewMem(uint64(id)), Log: new(Log), c: c}
	n.Config = append([]string{
		fmt.Sprintf("node.id=%d", id),
		"process.roles=broker,controller",
		fmt.Sprintf("listeners=PLAINTEXT://node%d:9092,CONTROLLER://node%d:9093,REPLICATION://node%d:9094", id, id, id),
		"inter.broker.listener.name=REPLICATION",
		"controller.listener.names=CONTROLLER",
		"log.dirs=/data",
		"admin.listener=",
		"group.initial.rebalance.delay.ms=0",
	}, config...)
	c.Nodes[id] = n
	return n
}

// Start starts the given nodes, or all that are not running, at the same time. It returns when they are ready, and all
// running brokers know each other. It does not ask brokers that need TLS or SASL. While a running node is cut off, use
// Node.Start and Node.Await instead.
func (c *Cluster) Start(ids ...int32) {
	c.tb.Helper()
	if len(ids) == 0 {
		for id, n := range c.Nodes {
			if n.node == nil {
				ids = append(ids, id)
			}
		}
	}
	for _, id := range ids {
		if err := c.Nodes[id].Start(); err != nil {
			c.tb.Fatalf("node %d: %v", id, err)
		}
	}
	for _, id := range ids {
		c.Nodes[id].Await()
	}

	c.await(c.tb)
}

// Start starts a node and does not wait until it is ready.
func (n *Node) Start() error {
	cfg, err := nodeconfig.Read(nodeconfig.Source{File: fmt.Sprintf("node%d.properties", n.ID), Overrides: n.Config, InsecureListen: true})
	if err != nil {
		return err
	}
	n.config = cfg
	n.machine, n.Metrics = n.c.net.machine(), prometheus.NewRegistry()
	host := node.Host{Listen: n.machine.listen, Dial: n.machine.dial, Disk: n.Disk, Now: n.clock.Now, Store: n.c.Store}
	host.Memory = n.Memory
	host.Interceptor = &n.c.Levels
	if dial, machine := n.Dial, n.machine; dial != nil {
		host.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return dial(ctx, addr, func() (net.Conn, error) { return machine.dial(ctx, network, addr) })
		}
	}
	if n.node, err = node.New(cfg, host, slog.New(n.Log), n.Metrics); err != nil {
		n.node = nil
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	run, machine, ended := n.node, n.machine, make(chan struct{})
	n.stop, n.ended = cancel, ended

	// Each run has its own result, because one that was killed may end after its successor.
	result := new(error)
	n.err = result
	go func() {
		defer close(ended)
		*result = run.Run(ctx)
		machine.die() // as the end of a process closes its connections
	}()
	return nil
}

// Await returns when a node that was started is ready. The test fails if it ends instead.
func (n *Node) Await() {
	n.c.tb.Helper()
	select {
	case <-n.node.Ready():
	case <-n.ended:
		n.c.tb.Fatalf("node %d ended with %v", n.ID, *n.err)
	case <-time.After(Patience):
		n.c.tb.Fatalf("node %d is not ready after %s", n.ID, Patience)
	}
}

// Ended waits until a node that was started has ended by itself, and returns its error.
func (n *Node) Ended() error {
	n.c.tb.Helper()
	select {
	case <-n.ended:
		n.machine.die()
		n.node = nil
		return *n.err
	case <-time.After(Patience):
		n.c.tb.Fatalf("node %d has not ended after %s", n.ID, Patience)
		return nil
	}
}

// Cancel asks a node that was started to stop, and does not wait for it.
func (n *Node) Cancel() { n.stop() }

// Run returns the running node.
func (n *Node) Run() node.Node { return n.node }

// Stop stops nodes cleanly, one after another.
func (c *Cluster) Stop(ids ...int32) {
	c.tb.Helper()
	for _, id := range ids {
		n := c.Nodes[id]
		n.end()
		if n.err != nil && *n.err != nil {
			c.tb.Fatalf("node %d ended with %v", id, *n.err)
		}
	}
}

// end stops the node if it is running.
func (n *Node) end() {
	if n.node == nil {
		return
	}
	n.stop()
	select {
	case <-n.ended:
	case <-time.After(Patience):
		all := make([]byte, 1<<20)
		n.c.tb.Errorf("node %d does not stop within %s:\n%s", n.ID, Patience, all[:runtime.Stack(all, true)])
	}
	n.machine.die()
	n.node = nil
}

// Kill kills the process of a node, like kill -9: its connections are closed, and its disk keeps everything that was written.
func (c *Cluster) Kill(id int32) { c.Nodes[id].kill(false) }

// KillAll kills all nodes at the same moment: none of them finds another's port closed and acts on it.
func (c *Cluster) KillAll() {
	c.net.dialing.Lock()
	defer c.net.dialing.Unlock()
	for id := range c.Nodes {
		c.Kill(id)
	}
}

// PowerOff is like Kill, but the disk also loses a part of what was not synced.
func (c *Cluster) PowerOff(id int32) { c.Nodes[id].kill(true) }

func (n *Node) kill(lose bool) {
	n.machine.die()
	old := n.Disk
	n.Disk = old.Clone(uint64(old.Ops()))
	if lose {
		n.Disk.Crash()
	}
	old.PowerOffAfter(1)
	n.stop()
	ended := n.ended
	n.c.tb.Cleanup(func() { <-ended }) // it no longer reaches anybody, and ends by itself
	n.node = nil
}

// Client returns a client of the cluster, which is closed when the test ends.
func (c *Cluster) Client(tb testing.TB, opts ...kgo.Opt) *kgo.Client {
	tb.Helper()
	cl, err := kgo.NewClient(append(c.Options(), opts...)...)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(cl.Close)
	return cl
}

// Options returns what a client needs to reach the cluster.
func (c *Cluster) Options() []kgo.Opt {
	var seeds []string
	for _, n := range c.Nodes {
		seeds = append(seeds, n.Addr)
	}
	return []kgo.Opt{
		kgo.SeedBrokers(seeds...), kgo.Dialer(c.Dial), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
	}
}

// ShortFetches is the option for a consumer that reads for a fixed time. franz-go may send its first fetch with only some of a
// broker's partitions. If those have no records, it asks for the others only after the fetch's wait, which is five seconds.
func ShortFetches() kgo.Opt { return kgo.FetchMaxWait(100 * time.Millisecond) }

// Dial connects a client to an address such as node1:9092.
func (c *Cluster) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.clients.dial(ctx, network, addr)
}

// CreateTopic creates a topic with the given number of replicas, and waits as InSync does. It does not wait for a
// topic that is restored from the store, because that serves only later, or never. Nor does it wait if all replicas may
// be on brokers that are down: the controller places them there until it has noticed.
func (c *Cluster) CreateTopic(tb testing.TB, name string, partitions int32, replicas int16, configs ...string) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), Patience)
	defer cancel()
	values := map[string]*string{}
	for _, kv := range configs {
		k, v, _ := strings.Cut(kv, "=")
		values[k] = &v
	}
	r, err := kadm.NewClient(c.Client(tb)).CreateTopic(ctx, partitions, replicas, values, name)
	if err = errors.Join(err, r.Err); err != nil {
		tb.Fatalf("create topic %s: %v", name, err)
	}

	if values[tiering.KeyRestoreFrom] == nil && max(int(replicas), 1) > c.brokersDown() {
		c.await(tb, name)
	}
}

// Leader waits until a partition has a leader, and returns its id.
func (c *Cluster) Leader(tb testing.TB, topic string, partition int32) (id int32) {
	tb.Helper()
	adm := kadm.NewClient(c.Client(tb))
	c.Until(tb, fmt.Sprintf("%s-%d has a leader", topic, partition), func(ctx context.Context) bool {
		m, err := adm.Metadata(ctx, topic)
		if err != nil {
			return false
		}
		p, ok := m.Topics[topic].Partitions[partition]
		id = p.Leader
		return ok && p.Err == nil && id >= 0 && c.Nodes[id].node != nil
	})
	return id
}

// Until waits for a condition.
func (c *Cluster) Until(tb testing.TB, what string, holds func(ctx context.Context) bool) {
	tb.Helper()
	Until(tb, what, holds)
}

// Until waits for a condition in any cluster.
func Until(tb testing.TB, what string, holds func(ctx context.Context) bool) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), Patience)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !holds(ctx) {
		select {
		case <-tick.C:
		case <-ctx.Done():
			tb.Fatalf("after %s it is still not so that %s", Patience, what)
		}
	}
}

// Log keeps what a node logs.
type Log struct {
	mu    sync.Mutex
	lines []string
}

// Enabled implements slog.Handler.
func (l *Log) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (l *Log) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l *Log) WithGroup(string) slog.Handler { return l }

// Handle implements slog.Handler.
func (l *Log) Handle(_ context.Context, r slog.Record) error {
	var s strings.Builder
	fmt.Fprintf(&s, "%s %s %s", r.Time.Format("05.000"), r.Level, r.Message)
	r.Attrs(func(a slog.Attr) bool {
		fmt.Fprintf(&s, " %s", a)
		return true
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, s.String())
	return nil
}

// String returns all lines.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.lines, "\n")
}
