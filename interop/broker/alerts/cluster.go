//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	nodes = 3
	// victim is the node that most faults hit. It has a second, small disk.
	victim         = 3
	smallDiskBytes = 512 << 20
	largeDiskBytes = 16 << 30

	// A node's port is the suite's first one, plus one of these, plus its id. Prometheus has the first.
	clientPorts     = 0
	controllerPorts = 4
	adminPorts      = 8
	tlsPorts        = 12
	// These are single ports, except that the source of a mirror has three.
	connectPort  = 4
	sqlPort      = 8
	postgresPort = 12
	sourcePort   = 16

	// timeout guards against a hang.
	timeout      = 5 * time.Minute
	pollInterval = 250 * time.Millisecond
)

// cluster is three nodes, and the Prometheus that watches them.
type cluster struct {
	options
	nodes      map[int]*launcher.Process
	sql        *launcher.Process
	source     *launcher.Process // nil unless a fault has needed another cluster
	prometheus *prometheus
	began      time.Time
}

// start starts all processes, and the traffic of a healthy cluster.
func (c *cluster) start(ctx context.Context) error {
	c.began = time.Now()
	c.nodes = map[int]*launcher.Process{}

	// On the machine's own disk, other programs could set off the alerts about space.
	err := errors.Join(
		c.mountDisk("large", largeDiskBytes),
		c.mountDisk("small", smallDiskBytes),
		os.Mkdir(c.path("store"), 0o700),
		os.Mkdir(c.path("files"), 0o700),
		c.writeCertificate(validLong),
	)
	if err != nil {
		return err
	}

	for id := 1; id <= nodes; id++ {
		if err := c.launch(id); err != nil {
			return err
		}
	}
	if err := c.awaitHealth(ctx); err != nil {
		return err
	}

	if err := errors.Join(c.startSQL(ctx), c.startPrometheus(ctx)); err != nil {
		return err
	}
	return c.startTraffic(ctx)
}

func (c *cluster) mountDisk(name string, bytes int64) error {
	if err := os.Mkdir(c.path(name), 0o700); err != nil {
		return err
	}
	return unix.Mount("tmpfs", c.path(name), "tmpfs", 0, fmt.Sprint("size=", bytes))
}

// launch starts a node that is down. Its further settings replace the usual ones.
func (c *cluster) launch(id int, further ...string) error {
	var voters []string
	for voter := 1; voter <= nodes; voter++ {
		voters = append(voters, c.address(controllerPorts, voter))
	}

	logDirs := c.dataDir(id)
	if id == victim {
		logDirs += "," + c.smallDir()
	}

	lines := []string{
		fmt.Sprint("node.id=", id),
		"process.roles=broker,controller",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://%s,SSL://%s",
			c.address(clientPorts, id), c.address(controllerPorts, id), c.address(tlsPorts, id)),
		"controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + strings.Join(voters, ","),
		"admin.listener=" + c.address(adminPorts, id),
		"ssl.keystore.location=" + c.path(certificateFile),
		"log.dirs=" + logDirs,
		"remote.log.storage.system.enable=true",
		"rsm.config.storage.root=" + c.path("store"),

		// These let faults have their effect sooner.
		"klamm.remote.snapshot.interval.ms=5000",
		"klamm.remote.upload.interval.ms=1000",
		"klamm.delete.retention.ms=0",
		"log.cleaner.backoff.ms=1000",
		"group.initial.rebalance.delay.ms=0",
		// This is how a transaction can come to hang.
		"transaction.partition.verification.enable=false",
	}
	if id == serviceNode {
		lines = append(lines, c.serviceKeys()...)
	}

	config := c.path(fmt.Sprint(id, ".properties"))
	if err := writeLines(config, append(lines, further...)); err != nil {
		return err
	}

	c.nodes[id] = &launcher.Process{
		Args: launcher.ServerCommand(c.klamm, config),
		Env:  c.environment(),
		Log:  c.path(fmt.Sprint(id, ".log")),
	}
	return c.nodes[id].Start()
}

func writeLines(file string, lines []string) error {
	return os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

func (c *cluster) startPrometheus(ctx context.Context) error {
	line := "generate prometheus --service " + c.address(sqlPort, 0)
	for id := 1; id <= nodes; id++ {
		line += " --target " + c.address(adminPorts, id)
	}

	config, err := c.output(ctx, line)
	if err != nil {
		return err
	}
	rules, err := c.output(ctx, "generate alerts")
	if err != nil {
		return err
	}

	c.prometheus = &prometheus{dir: c.dir, address: c.address(0, 0)}
	return c.prometheus.start(config, rules)
}

// revive starts nodes that are down, and waits until all replicas are in sync.
func (c *cluster) revive(ctx context.Context, ids ...int) error {
	for _, id := range ids {
		if err := c.nodes[id].Start(); err != nil {
			return err
		}
	}
	return c.awaitHealth(ctx)
}

func (c *cluster) awaitHealth(ctx context.Context) error {
	for id, node := range c.nodes {
		if err := node.Await(ctx, node.Ready); err != nil {
			return fmt.Errorf("node %d: %w", id, err)
		}
	}

	// A service may be down, or may not have noticed yet that the nodes are back. --wait does not wait for that.
	return await(ctx, func() error { return c.do(ctx, "cluster health --wait --min-free 0 --timeout "+timeout.String()) })
}

// followers returns the nodes that do not lead the metadata quorum.
func (c *cluster) followers(ctx context.Context) (ids []int, err error) {
	const query = "kafka_controller_kafkacontroller_activecontrollercount == 0"

	// After an election, it takes a scrape of each node until they agree.
	err = await(ctx, func() error {
		found, err := c.prometheus.query(ctx, "query", url.Values{"query": {query}})

		ids = nil
		for id := 1; id <= nodes; id++ {
			if slices.ContainsFunc(found, func(s series) bool { return s.Metric["instance"] == c.address(adminPorts, id) }) {
				ids = append(ids, id)
			}
		}

		if len(ids) != nodes-1 {
			return errors.Join(err, fmt.Errorf("only the nodes %v follow", ids))
		}
		return nil
	})

	return ids, err
}

// do runs command lines of klamm, whose arguments have no spaces, until one fails.
func (c *cluster) do(ctx context.Context, lines ...string) error {
	for _, line := range lines {
		if _, err := c.output(ctx, line); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) output(ctx context.Context, line string) (string, error) {
	return c.run(ctx, strings.Fields(line)...)
}

func (c *cluster) run(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+time.Minute)
	defer cancel()

	var messages strings.Builder
	command := exec.CommandContext(ctx, c.klamm, args...)
	command.Env = append(os.Environ(), c.environment()...)
	command.Stderr = &messages

	out, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("klamm %s: %w: %s", strings.Join(args, " "), err, messages.String())
	}
	return string(out), nil
}

// connect returns a client, which is closed when ctx ends.
func (c *cluster) connect(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
	cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.brokers()...))...)
	if err == nil {
		context.AfterFunc(ctx, cl.Close)
	}
	return cl, err
}

// environment keeps a process from finding the profiles and nodes of anybody else.
func (c *cluster) environment() []string {
	home := c.path("home")
	return []string{
		"HOME=" + home,
		"XDG_CONFIG_HOME=" + home,
		"KLAMM_BROKERS=" + strings.Join(c.brokers(), ","),
		"KLAMM_CONNECT=http://" + c.address(connectPort, 0),
		"KLAMM_SQL_SERVER=http://" + c.address(sqlPort, 0),
	}
}

func (c *cluster) close() {
	for _, node := range c.nodes {
		node.Kill()
	}
	for _, other := range []*launcher.Process{c.sql, c.source} {
		if other != nil {
			other.Kill()
		}
	}
	if c.prometheus != nil {
		c.prometheus.Kill()
	}
}

func (c *cluster) brokers() (addresses []string) {
	for id := 1; id <= nodes; id++ {
		addresses = append(addresses, c.address(clientPorts, id))
	}
	return addresses
}

func (c *cluster) address(kind, id int) string { return fmt.Sprint("127.0.0.1:", c.port+kind+id) }

func (c *cluster) path(names ...string) string {
	return filepath.Join(c.dir, filepath.Join(names...))
}

func (c *cluster) dataDir(id int) string { return c.path("large", fmt.Sprint("data-", id)) }

func (c *cluster) smallDir() string { return c.path("small", "data") }

// await calls check until it succeeds, and returns its last error after the timeout.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for {
		if err := check(); err == nil || !backoff.Sleep(ctx, pollInterval) {
			return err
		}
	}
}

// repeat calls f again and again in the background, until ctx ends. The result waits for that.
func repeat(ctx context.Context, f func()) (wait func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		for f(); backoff.Sleep(ctx, pollInterval); {
			f()
		}
	}()

	return func() { <-done }
}
