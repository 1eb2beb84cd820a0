package sim

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/node"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/skew"
)

// dataDir is where nodes keep their data, and secondDir is their other log directory if Cluster.LogDirs has two.
const (
	dataDir   = "data"
	secondDir = "data2"
)

// Machine is a host with a disk that runs one node at a time.
type Machine struct {
	Name string
	ID   int32
	// Lies selects files by a part of their names. The disk claims to have synced them, and has not. Set it before Start.
	// Empty means none.
	Lies string

	c        *Cluster
	disk     *disk.Mem
	backup   *disk.Mem // an earlier copy of disk; may be nil
	backedUp int       // how many starts there had been when backup was made
	device   *device   // the running node's way to disk
	keys     []string  // for this machine only, as key=value
	seeds    uint64
	node     node.Node
	stop     context.CancelFunc
	end      *ending
	wanted   bool  // the node was started, and neither stopped nor killed since
	sick     bool  // its disk has had a fault since all replicas were in sync, so that it may end by itself
	suspect  bool  // its disk is an old copy or was damaged, so that the node may refuse it
	refused  error // why the node could not start
	starts   []time.Time
	clock    skew.Clock
	said     *journal
	metrics  *prometheus.Registry // of the latest node
	tail     *commitlog.TailCache // of the latest node, if the run has replaced its own
}

// ending is how a node ends.
type ending struct {
	done chan struct{} // closed when it has ended
	err  error         // what it ended with; read it after done
}

// Up reports whether a node runs on the machine.
func (m *Machine) Up() bool {
	if m.node == nil {
		return false
	}
	select {
	case <-m.end.done:
		return false
	default:
		return true
	}
}

// Start starts a node. It does not wait until the node is ready.
func (m *Machine) Start() error {
	m.starts = append(m.starts, time.Now())
	life := m.c.Net.boot(m.Name)
	cfg, err := nodeconfig.Read(nodeconfig.Source{File: m.Name + ".properties", InsecureListen: true, Overrides: m.c.config(m)})
	if err != nil {
		return err
	}
	m.device = &device{FS: m.disk, lies: m.Lies}
	if m.c.Beneath != nil {
		m.device.FS = m.c.Beneath(m.disk)
	}
	h := node.Host{Interceptor: m.c.Between, Listen: m.c.Net.listen(m.Name, life), Dial: m.c.Net.dialer(m.Name, life), Disk: m.device}
	if m.c.now != nil {
		h.Now = func() time.Time { return m.c.now(&m.clock) }
	}
	if m.c.Store != nil {
		h.Store = storeClient{m.c.Store, m.Name}
	}
	if m.c.tuneDir != nil {
		h.TuneDir = func(o *commitlog.DirOptions) { m.c.tuneDir(m, o) }
	}
	m.metrics, m.tail = prometheus.NewRegistry(), nil
	n, err := node.New(cfg, h, slog.New(m.said), m.metrics)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	end := &ending{done: make(chan struct{})}
	m.node, m.stop, m.end, m.wanted = n, cancel, end, true
	m.c.running.Go(func() {
		defer close(end.done)
		defer cancel()
		end.err = n.Run(ctx)
		m.said.add(fmt.Sprintf("the node ended: %v", end.err))
	})
	return nil
}

// revive starts a node unless one runs already.
func (m *Machine) revive() {
	if m.wanted && m.Up() {
		return
	}
	if err := m.Start(); err != nil {
		m.refused = err
	}
}

// EndedByItself reports whether the node has ended although nobody has stopped or killed it.
func (m *Machine) EndedByItself() bool { return m.wanted && !m.Up() }

// Stop stops the node cleanly and waits for it.
func (m *Machine) Stop() {
	if m.node != nil {
		m.wanted = false
		m.device.resume()
		m.stop()
		<-m.end.done
	}
}

// Kill ends the node as kill -9 does. What it has written is still there, synced or not.
func (m *Machine) Kill() { m.kill(false) }

// PowerOff ends the node, and what it has not synced may be lost. Other hosts hear nothing from it until it starts again.
func (m *Machine) PowerOff() { m.kill(true) }

func (m *Machine) kill(power bool) {
	if m.node == nil {
		return
	}
	m.wanted = false
	m.disk = m.disk.Move(m.nextSeed())
	m.device.resume()
	if power {
		m.disk.Crash()
	}
	m.c.Net.kill(m.Name, power)
	m.stop()
}

// replaceDisk gives a machine without a running node an empty disk.
func (m *Machine) replaceDisk() {
	m.disk, m.suspect = newDisk(m.nextSeed()), false
}

// backUp copies the machine's disk at one instant, as a volume snapshot does.
func (m *Machine) backUp() {
	m.backup, m.backedUp = m.disk.Clone(m.nextSeed()), len(m.starts)
	m.backup.SetCapacity(0)
	m.backup.Crash() // a snapshot does not include the page cache
}

// restore gives a machine without a running node its backup as its disk.
func (m *Machine) restore() {
	m.disk, m.suspect = m.backup.Clone(m.nextSeed()), true
}

// nextSeed returns the seed for another disk.
func (m *Machine) nextSeed() uint64 {
	m.seeds++
	return m.c.seed<<16 + uint64(m.ID)<<8 + m.seeds
}

// Disk returns the machine's disk. Another one takes its place when the machine stops uncleanly.
func (m *Machine) Disk() *disk.Mem { return m.disk }

// Said returns the latest lines that the machine's nodes have logged.
func (m *Machine) Said() string { return m.said.String() }

// Cluster is some machines in a network.
type Cluster struct {
	Net      *Network
	Machines []*Machine
	// Between can change how nodes handle requests. It may be nil. Set it before they start.
	Between node.Interceptor
	// Beneath can change how nodes use their disks. It may be nil. Set it before they start.
	Beneath func(disk.FS) disk.FS
	// Logins lets clients also log in with SCRAM, on port 9095, where they need permissions. NodesLogIn makes nodes log in at each other.
	// Set them before the nodes start.
	Logins, NodesLogIn bool
	// LogDirs are the log directories of each node. Set them before the nodes start.
	LogDirs []string
	// Store is their object store, if tiered storage is enabled. Set it before they start.
	Store *Store

	seed    uint64
	keys    []string
	running sync.WaitGroup
	// now returns what a machine's clock shows. It is nil if all machines have the system's clock.
	now func(*skew.Clock) time.Time
	// tuneDir changes the options of a machine's log directory. It may be nil.
	tuneDir func(*Machine, *commitlog.DirOptions)
	// farthest is the most that any clock has been ahead.
	farthest time.Duration
	clockLog clockLog
}

// NewCluster returns n machines whose nodes form a cluster when they start. config has further keys, as key=value.
func NewCluster(seed uint64, n int, config ...string) *Cluster {
	c := &Cluster{Net: NewNetwork(seed), LogDirs: []string{dataDir}, seed: seed, keys: config}
	for i := range n {
		m := &Machine{
			Name: fmt.Sprintf("n%d", i+1),
			ID:   int32(i + 1),
			c:    c,
			disk: newDisk(seed<<8 + uint64(i)),
			said: &journal{began: time.Now()},
		}
		c.Machines = append(c.Machines, m)
	}
	return c
}

func (c *Cluster) config(m *Machine) []string {
	var voters []string
	for _, o := range c.Machines[:min(len(c.Machines), 3)] {
		voters = append(voters, o.Name+":9093")
	}
	listeners, nodes, more := fmt.Sprintf("PLAINTEXT://%s:9092,INTERNAL://%[1]s:9094,CONTROLLER://%[1]s:9093", m.Name), "PLAINTEXT", []string(nil)
	if c.Logins {
		listeners += fmt.Sprintf(",CLIENTS://%s:9095", m.Name)
		more = []string{"authorizer.class.name=" + acl.StandardAuthorizer, "super.users=User:ANONYMOUS;User:node;User:root", "delegation.token.secret.key=secret", "sasl.enabled.mechanisms=SCRAM-SHA-256",
			"connection.failed.authentication.delay.ms=10"}
	}
	if c.NodesLogIn {
		nodes = "SASL_PLAINTEXT"
		more = append(more, "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256")
		for _, listener := range []string{"internal", "controller"} {
			more = append(more, "listener.name."+listener+`.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";`)
		}
	}
	return slices.Concat([]string{
		fmt.Sprintf("node.id=%d", m.ID), "process.roles=broker,controller", "listeners=" + listeners,
		"log.dirs=" + strings.Join(c.LogDirs, ","), "admin.listener=" + m.adminAddr(),
		fmt.Sprintf("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,INTERNAL:%s,CONTROLLER:%[1]s,CLIENTS:SASL_PLAINTEXT", nodes),
		"inter.broker.listener.name=INTERNAL", "controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + strings.Join(voters, ","),
	}, more, c.keys, m.keys)
}

// Running returns the machines on which a node was started.
func (c *Cluster) Running() (all []*Machine) {
	for _, m := range c.Machines {
		if m.node != nil {
			all = append(all, m)
		}
	}
	return all
}

// Close stops all nodes and waits for all goroutines.
func (c *Cluster) Close() {
	c.Net.Heal()
	for _, m := range c.Machines {
		if m.node != nil {
			m.wanted = false
			m.device.resume()
			m.stop()
		}
	}
	c.running.Wait()
	if c.Store != nil {
		c.Store.late.Wait()
	}
	for _, m := range c.Machines {
		c.Net.boot(m.Name)
	}
}

// Servers returns the addresses for clients.
func (c *Cluster) Servers() (all []string) {
	for _, m := range c.Machines {
		all = append(all, m.Name+":9092")
	}
	return all
}

// journal keeps the last lines that nodes log.
type journal struct {
	began time.Time
	watch func(line string) // gets each line; may be nil
	mu    sync.Mutex        // guards lines
	lines []string
}

const mostLines = 400

func (j *journal) add(line string) {
	if j.watch != nil {
		j.watch(line)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.lines) >= 2*mostLines {
		j.lines = append(j.lines[:0], j.lines[mostLines:]...)
	}
	j.lines = append(j.lines, fmt.Sprintf("%12s %s", time.Since(j.began).Round(time.Microsecond), line))
}

// Enabled implements slog.Handler.
func (j *journal) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelInfo }

// WithAttrs implements slog.Handler.
func (j *journal) WithAttrs([]slog.Attr) slog.Handler { return j }

// WithGroup implements slog.Handler.
func (j *journal) WithGroup(string) slog.Handler { return j }

// Handle implements slog.Handler.
func (j *journal) Handle(_ context.Context, r slog.Record) error {
	var s strings.Builder
	fmt.Fprintf(&s, "%s %s", r.Level, r.Message)
	r.Attrs(func(a slog.Attr) bool {
		fmt.Fprintf(&s, " %s", a)
		return true
	})
	j.add(s.String())
	return nil
}

// String returns the lines.
func (j *journal) String() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Join(j.lines, "\n")
}
