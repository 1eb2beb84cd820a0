//go:build unix

package launcher

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/kafka/ready"
)

// Start starts the nodes that are not running, and waits until they serve and know each other. They outlive the
// caller, who must call Stop, also after an error.
//
// Each node inherits a lock on its file N.pid. So any process can tell whether the node runs, and never signals a reused id.
func (c Cluster) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	started := map[int]*Process{}
	for _, n := range c.Nodes {
		if c.Running(n) {
			continue
		}

		p, err := c.Prepare(ctx, n)
		if err != nil {
			return err
		}

		started[n.ID] = p
		if err := c.spawn(n, p); err != nil {
			return fmt.Errorf("start node %d: %w", n.ID, err)
		}
	}

	// No node of a cluster is ready before a majority runs.
	for _, n := range c.Nodes {
		if p := started[n.ID]; p != nil {
			if err := p.Await(ctx, func() bool { return c.serves(n, p) }); err != nil {
				return fmt.Errorf("node %d did not start: %w", n.ID, err)
			}
		}
	}

	return c.awaitReady(ctx)
}

// Running reports whether the process that Start has started for a node still runs.
func (c Cluster) Running(n Node) bool { return locked(nodeFile(c.Dir, n.ID, "pid")) }

// spawn starts a node's process, which inherits the lock.
func (c Cluster) spawn(n Node, p *Process) error {
	pidFile, err := os.Create(nodeFile(c.Dir, n.ID, "pid"))
	if err != nil {
		return err
	}
	defer pidFile.Close()

	if err := syscall.Flock(int(pidFile.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}

	p.extraFiles = []*os.File{pidFile}
	if err := p.Start(); err != nil {
		return err
	}

	_, err = fmt.Fprint(pidFile, p.Pid())
	return err
}

func (c Cluster) serves(n Node, p *Process) bool {
	if c.Broker == Klamm {
		return p.Ready()
	}

	// Kafka opens this port last.
	conn, err := net.DialTimeout("tcp", n.Address, time.Second)
	return err == nil && conn.Close() == nil
}

// awaitReady waits until the brokers know each other. It does not ask those that need TLS or SASL.
func (c Cluster) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	cluster := ready.Cluster{Brokers: map[int32]string{}, Groups: c.Groups}
	for _, n := range c.Nodes {
		if c.servesPlaintext(n) {
			cluster.Brokers[int32(n.ID)] = n.Address
		}
	}

	return cluster.Await(ctx)
}

// servesPlaintext reports whether a node has a listener named PLAINTEXT on its port for clients.
func (c Cluster) servesPlaintext(n Node) bool {
	var listeners string
	for _, line := range c.properties(n) {
		if key, value, _ := strings.Cut(line, "="); strings.TrimSpace(key) == "listeners" {
			listeners = value
		}
	}

	_, port, _ := net.SplitHostPort(n.Address)
	for listener := range strings.SplitSeq(listeners, ",") {
		listener = strings.TrimSpace(listener)
		if strings.HasPrefix(listener, "PLAINTEXT://") && strings.HasSuffix(listener, ":"+port) {
			return true
		}
	}

	return false
}

// Stop sends a signal to the nodes that Start has started in dir, or only to those with the given ids, and waits until they have
// ended. A node that hangs is killed, which is an error.
func Stop(dir string, signal syscall.Signal, ids ...int) error {
	var pidFiles []string
	for _, id := range ids {
		pidFiles = append(pidFiles, nodeFile(dir, id, "pid"))
	}
	if len(ids) == 0 {
		entries, _ := os.ReadDir(dir) // without the directory, nothing runs
		for _, entry := range entries {
			if filepath.Ext(entry.Name()) == ".pid" {
				pidFiles = append(pidFiles, filepath.Join(dir, entry.Name()))
			}
		}
	}

	for _, path := range pidFiles {
		signalNode(path, signal)
	}

	var err error
	deadline := time.Now().Add(timeout)
	for _, path := range pidFiles {
		for locked(path) && time.Now().Before(deadline) {
			time.Sleep(pollInterval)
		}
		if locked(path) {
			signalNode(path, syscall.SIGKILL)
			err = errors.Join(err, fmt.Errorf("the node of %s did not stop within %v, and was killed", path, timeout))
		}
	}

	return err
}

func signalNode(pidFile string, signal syscall.Signal) {
	text, _ := os.ReadFile(pidFile) // without the file, there is no id
	if pid, err := strconv.Atoi(string(text)); err == nil && locked(pidFile) {
		_ = syscall.Kill(pid, signal) // it may just have ended
	}
}

func locked(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()

	return errors.Is(syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB), syscall.EWOULDBLOCK)
}

// QuickStreamsGroups are properties for StartThree, with which topics have three replicas and streams groups soon
// notice a failure.
var QuickStreamsGroups = []string{
	"default.replication.factor=3", "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0",
	"group.streams.min.session.timeout.ms=6000", "group.streams.session.timeout.ms=6000",
	"group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500",
}

// StartThree starts three Klamm nodes on six ports, for a suite that kills and pauses them. It returns their processes and
// addresses once all have joined. The caller must kill them, also after an error.
func StartThree(ctx context.Context, klamm, dir string, port int, properties ...string) ([]*Process, string, error) {
	dir = filepath.Join(dir, "brokers")
	c := Cluster{
		Broker:        Klamm,
		Binary:        klamm,
		Dir:           dir,
		DynamicVoters: true,
		Properties:    append([]string{"transaction.state.log.num.partitions=3"}, properties...),
		Nodes:         Loopback(dir, port, 3),
	}

	var processes []*Process
	for _, n := range c.Nodes {
		p, err := c.Prepare(ctx, n)
		if err != nil {
			return processes, "", err
		}

		if err := p.Start(); err != nil {
			return processes, "", err
		}
		processes = append(processes, p)
	}

	return processes, c.Bootstrap(), c.awaitReady(ctx)
}
