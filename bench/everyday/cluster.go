//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	// maxNodes is the number of ports in a block. Each listener has a block.
	maxNodes       = 10
	portsOfCluster = 300

	// controllerPorts is where the launchers put the controllers, and relayPorts how far a relay is from its listener.
	controllerPorts = 100
	relayPorts      = 200

	// farRoundTrip is what a relay adds to each round trip.
	farRoundTrip = 20 * time.Millisecond
)

// cluster is the nodes of one broker, each in a process of its own.
type cluster struct {
	launcher  string
	dir       string
	firstPort int
	keys      *keys

	nodes  []*launcher.Process
	relays []*launcher.Relay
	client *kgo.Client // of the super user
	admin  *kadm.Client
}

// listener is a way for clients to reach the nodes.
type listener struct {
	security security
	far      bool // through a relay
}

var listeners = []listener{
	{mutualTLS, false}, {plaintext, false}, {scramOverTLS, false},
	{mutualTLS, true}, {plaintext, true}, {scramOverTLS, true},
}

func (l listener) name() string { return fmt.Sprint("CLIENTS", slices.Index(listeners, l)) }

// start starts new nodes, and waits until all serve. The caller must call stop, also after an error.
func (c *cluster) start(ctx context.Context, properties []string) (err error) {
	if err := os.RemoveAll(c.dir); err != nil {
		return err
	}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}

	if c.isLimit() {
		return c.startLimit(ctx)
	}

	for node := range *nodes {
		if err := c.openPorts(node); err != nil {
			return err
		}
		if err := c.startNode(ctx, node, properties); err != nil {
			return err
		}
	}

	c.client, err = kgo.NewClient(
		kgo.SeedBrokers(c.address(listeners[0], 0)),
		kgo.DialTLSConfig(c.keys.node),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RequestTimeoutOverhead(time.Minute),
	)
	if err != nil {
		return err
	}
	c.admin = kadm.NewClient(c.client)
	c.admin.SetTimeoutMillis(int32(setUpTimeout.Milliseconds()))

	if err := await(ctx, c.checkFormed); err != nil {
		return err
	}
	return addUser(ctx, c.admin)
}

// openPorts starts a node's relays. It fails if a port is taken, so that no load reaches somebody else's broker.
func (c *cluster) openPorts(node int) error {
	own := []string{loopback(c.firstPort + controllerPorts + node)}
	for _, l := range listeners {
		own = append(own, loopback(c.port(l, node)))
		if !l.far {
			continue
		}

		r, err := launcher.StartRelay(c.address(l, node), loopback(c.port(l, node)), farRoundTrip)
		if err != nil {
			return fmt.Errorf("choose another -port: %w", err)
		}
		c.relays = append(c.relays, r)
	}

	return launcher.CheckFree(own...)
}

func (c *cluster) startNode(ctx context.Context, node int, properties []string) error {
	dir := c.nodeDir(node)
	lines := slices.Concat(c.listenerProperties(node), c.keys.brokerProperties(), properties)
	if err := os.WriteFile(dir+".properties", []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		return err
	}

	env := []string{"KLAMM=" + *klamm, "CLASS=durable", "PROPS=" + dir + ".properties"}
	args, err := launcher.BenchCommand(ctx, c.launcher, env, dir, fmt.Sprint(c.firstPort), fmt.Sprint(node+1), fmt.Sprint(*nodes))
	if err != nil {
		return err
	}

	return c.run(args, dir)
}

// run starts the process of the node with some directory.
func (c *cluster) run(args []string, dir string) error {
	process := &launcher.Process{Args: args, Log: dir + ".log"}
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		return err
	}

	c.nodes = append(c.nodes, process)
	return nil
}

func (c *cluster) listenerProperties(node int) []string {
	bound := []string{"CONTROLLER://" + loopback(c.firstPort+controllerPorts+node)}
	protocols := []string{"CONTROLLER:SSL"}
	var advertised, logins []string

	for _, l := range listeners {
		bound = append(bound, l.name()+"://"+loopback(c.port(l, node)))
		advertised = append(advertised, l.name()+"://"+c.address(l, node))
		protocols = append(protocols, l.name()+":"+string(l.security))

		if l.security == scramOverTLS {
			logins = append(logins, scramProperties(l.name())...)
		}
	}

	return append(logins,
		"listeners="+strings.Join(bound, ","),
		"advertised.listeners="+strings.Join(advertised, ","),
		"listener.security.protocol.map="+strings.Join(protocols, ","),
		"inter.broker.listener.name="+listeners[0].name(),
		// Without these, a new worker waits five seconds for its partitions.
		"group.share.min.heartbeat.interval.ms=500",
		"group.share.heartbeat.interval.ms=500",
	)
}

func (c *cluster) checkFormed(ctx context.Context) error {
	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.client) // kadm would answer from its cache
	if err == nil && len(metadata.Brokers) < *nodes {
		return fmt.Errorf("only %d brokers are ready", len(metadata.Brokers))
	}
	return err
}

func (c *cluster) stop() {
	if c.client != nil {
		c.client.Close()
	}

	for _, node := range c.nodes {
		node.Kill()
	}

	for _, r := range c.relays {
		r.Close()
	}
}

// port returns where a node listens. Nodes count from 0.
func (c *cluster) port(l listener, node int) int {
	return c.firstPort + slices.Index(listeners, l)*maxNodes + node
}

// address returns where clients reach a node.
func (c *cluster) address(l listener, node int) string {
	if l.far {
		return loopback(c.port(l, node) + relayPorts)
	}
	return loopback(c.port(l, node))
}

func (c *cluster) nodeDir(node int) string { return filepath.Join(c.dir, fmt.Sprint(node+1)) }

// cpuTime returns the user and system time of all nodes.
func (c *cluster) cpuTime() (sum time.Duration) {
	for _, node := range c.nodes {
		used, _ := usage.CPUTime(node.Pid()) // its clients notice a node that has ended
		sum += used
	}
	return sum
}

// compilerTime returns the part of cpuTime that JVMs have spent on compiling.
func (c *cluster) compilerTime() (sum time.Duration) {
	for _, node := range c.nodes {
		sum += usage.CompilerTime(node.Pid())
	}
	return sum
}

// awaitQuiet waits until the nodes use less than a fifth of a core, but no longer than limit.
func (c *cluster) awaitQuiet(ctx context.Context, limit time.Duration) error {
	const window = 200 * time.Millisecond

	for end := time.Now().Add(limit); time.Now().Before(end); {
		before := c.cpuTime()
		if !backoff.Sleep(ctx, window) {
			return ctx.Err()
		}
		if c.cpuTime()-before <= window/5 {
			break
		}
	}
	return nil
}

// evict removes the files of a topic from the page cache, as far as they are on disk.
func (c *cluster) evict(topic string) error {
	paths, err := filepath.Glob(filepath.Join(c.dir, "*", "data", topic+"-*", "*.log"))
	for _, path := range paths {
		file, openErr := os.Open(path)
		if openErr != nil {
			continue // a cleaner has replaced it
		}
		err = errors.Join(err, unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED), file.Close())
	}
	return err
}

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// await repeats a check until it passes. It returns the last error when ctx ends.
func await(ctx context.Context, check func(context.Context) error) error {
	for {
		err := check(ctx)
		if err == nil || !backoff.Sleep(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// output runs a command, and returns what it prints.
func output(command *exec.Cmd) (string, error) {
	var complaints strings.Builder
	command.Stderr = &complaints

	text, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", command, err, &complaints)
	}
	return strings.TrimSpace(string(text)), nil
}
