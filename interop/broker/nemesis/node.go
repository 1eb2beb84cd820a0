//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// node is one broker, which is also a controller: a process with an address, a network and a disk of its own.
type node struct {
	launcher.Process

	id     int
	addr   string // host:port for clients
	voter  string // host:port for controllers
	admin  string // host:port of Klamm's admin listener
	secure string // host:port for clients that log in
	net    *network
	disk   *disk
	args   []string    // its command, which start runs in its namespaces
	client *kgo.Client // asks this node and no other
}

// start runs the process and does not wait until it serves.
func (n *node) start() error {
	n.Args = slices.Concat(n.disk.boots(), n.net.enter(n.id), n.args)
	n.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that ^C reaches only us
	if err := n.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", n.id, err)
	}
	return nil
}

// signal sends s if the process runs.
func (n *node) signal(s os.Signal) error {
	if !n.Running() {
		return fmt.Errorf("node %d does not run; the end of its log:\n%s", n.id, n.tail())
	}
	return n.Signal(s)
}

// stop ends the process as an operator does.
func (n *node) stop(ctx context.Context) error {
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.Done():
		n.Kill() // only marks it as down, so that its end counts as expected
		return nil
	case <-ctx.Done():
		return fmt.Errorf("node %d did not stop: %w", n.id, context.Cause(ctx))
	}
}

// revive starts the process unless it runs.
func (n *node) revive() error {
	if n.Running() {
		return nil
	}
	n.Kill()
	return n.start()
}

// memory is the resident memory in bytes.
func (n *node) memory() int64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.Pid()))
	if err != nil {
		return 0
	}
	pages, _ := strconv.ParseInt(strings.Fields(string(statm))[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// tail is the end of the log.
func (n *node) tail() string { return launcher.Tail(n.Log, 6) }

// configure writes the configuration of each node, and sets the command that runs it.
func configure(ctx context.Context, o options, nodes []*node) error {
	properties, err := launcher.ReadProperties(o.properties)
	if err != nil {
		return err
	}

	c := launcher.Cluster{
		Broker: o.broker,
		Binary: o.klamm,
		// Those of Kafka's own start script, because we compare how long the brokers take to recover.
		JavaOptions:   []string{"-server", "-Xms" + o.heap, "-Xmx" + o.heap, "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20"},
		Dir:           o.dir,
		DynamicVoters: o.broker == launcher.Klamm,
		Properties:    properties,
	}
	for _, n := range nodes {
		c.Nodes = append(c.Nodes, launcher.Node{
			ID:         n.id,
			Address:    n.addr,
			Controller: n.voter,
			Data:       filepath.Join(n.disk.path, "data"),
			Properties: n.properties(o),
		})
	}

	for i, n := range nodes {
		prepared, err := c.Prepare(ctx, c.Nodes[i])
		if err != nil {
			return err
		}

		n.args = prepared.Args
		if o.broker == launcher.Klamm && n.net.bridge != "" {
			n.args = append(n.args, "--insecure-listen")
		}
	}

	return nil
}

// properties returns what the node needs besides the launcher's defaults.
func (n *node) properties(o options) []string {
	lines := []string{
		"broker.rack=rack-" + strconv.Itoa(n.id),
		"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
		"log.cleaner.backoff.ms=1000",
	}
	if o.broker == launcher.Kafka {
		return append(lines, "min.insync.replicas=2")
	}

	lines = append(lines, "admin.listener="+n.admin)
	if o.balancer {
		lines = append(lines, eagerBalancer()...)
	}

	listeners := "listeners=PLAINTEXT://" + n.addr + ",CONTROLLER://" + n.voter
	switch {
	case o.secure:
		return slices.Concat(lines, []string{listeners + ",SECURE://" + n.secure, "inter.broker.listener.name=SECURE"},
			secured(o.dir))
	case n.net.bridge != "": // clients and nodes share a listener only on loopback
		host, _, _ := net.SplitHostPort(n.addr)
		return append(lines, listeners+",REPLICATION://"+net.JoinHostPort(host, "9094"), "inter.broker.listener.name=REPLICATION")
	default:
		return append(lines, "inter.broker.listener.name=PLAINTEXT")
	}
}

// dial is the options of all our clients. They look for a new leader often, so that we measure the cluster and not the client.
func dial(addrs ...string) []kgo.Opt {
	dialer := &net.Dialer{Timeout: time.Second}
	return []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.Dialer(dialer.DialContext), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestTimeoutOverhead(time.Second),
		kgo.RetryTimeout(time.Minute)}
}

// tick is how long we wait between two looks at something that nobody tells us about.
const tick = 10 * time.Millisecond

// pause waits, or returns the reason why all must end.
func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-t.C:
		return nil
	}
}

// retry repeats do until it succeeds or limit has passed. Each try gets two seconds.
func retry(ctx context.Context, limit time.Duration, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		try, cancel := context.WithTimeout(ctx, 2*time.Second)
		err := do(try)
		cancel()
		if err == nil {
			return nil
		}
		if end := pause(ctx, tick); end != nil {
			return errors.Join(fmt.Errorf("not within %v", limit), err)
		}
	}
}
