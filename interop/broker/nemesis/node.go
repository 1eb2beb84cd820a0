//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// node is one broker, which is also a controller: a process with an address, a network and a disk of its own.
type node struct {
	id     int
	addr   string // host:port for clients
	voter  string // host:port for controllers
	admin  string // host:port of Klamm's admin listener
	secure string // host:port for clients that log in
	net    *network
	disk   *disk
	args   []string // its command
	log    *os.File
	client *kgo.Client // asks this node and no other

	cmd  *exec.Cmd     // nil while it is down
	done chan struct{} // closed at the end of the process
}

// start runs the process and does not wait until it serves.
func (n *node) start() error {
	args := slices.Concat(n.disk.boots(), n.net.enter(n.id), n.args)
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = n.log, n.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that ^C reaches only us
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %d: %w", n.id, err)
	}
	done := make(chan struct{})
	n.cmd, n.done = cmd, done
	go func() { cmd.Wait(); close(done) }()
	return nil
}

// ended reports whether the process has ended although nobody stopped it.
func (n *node) ended() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

// signal sends s if the process runs.
func (n *node) signal(s os.Signal) error {
	if n.cmd == nil || n.ended() {
		return fmt.Errorf("node %d does not run; the end of its log:\n%s", n.id, n.tail())
	}
	return n.cmd.Process.Signal(s)
}

// kill ends the process at once. It may be down already.
func (n *node) kill() {
	if n.cmd != nil {
		n.cmd.Process.Kill()
		<-n.done
		n.cmd = nil
	}
}

// stop ends the process as an operator does.
func (n *node) stop(ctx context.Context) error {
	if err := n.signal(syscall.SIGTERM); err != nil {
		return err
	}
	select {
	case <-n.done:
		n.cmd = nil
		return nil
	case <-ctx.Done():
		return fmt.Errorf("node %d did not stop: %w", n.id, context.Cause(ctx))
	}
}

// revive starts the process unless it runs.
func (n *node) revive() error {
	if n.cmd != nil && !n.ended() {
		return nil
	}
	n.kill()
	return n.start()
}

// memory is the resident memory in bytes.
func (n *node) memory() int64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	pages, _ := strconv.ParseInt(strings.Fields(string(statm))[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// tail is the end of the log.
func (n *node) tail() []byte {
	text, err := os.ReadFile(n.log.Name())
	if err != nil {
		return nil
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	return bytes.Join(lines[max(len(lines)-6, 0):], []byte("\n"))
}

// product prepares the nodes of one kind of broker: it writes their configurations and sets the commands that run them.
type product func(o options, nodes []*node) error

// klamm gives each node a small file, like an operator would.
func klamm(o options, nodes []*node) error {
	var voters []string
	for _, n := range nodes {
		voters = append(voters, n.voter)
	}
	for _, n := range nodes {
		n.args = []string{o.klamm, "server", "--config", filepath.Join(o.dir, fmt.Sprintf("%d.properties", n.id))}
		listeners, between := "PLAINTEXT://"+n.addr+",CONTROLLER://"+n.voter, "PLAINTEXT"
		if n.net.bridge != "" {
			n.args = append(n.args, "--insecure-listen")
			host, _, _ := net.SplitHostPort(n.addr) // clients and nodes share a listener only on loopback
			listeners, between = listeners+",REPLICATION://"+net.JoinHostPort(host, "9094"), "REPLICATION"
		}
		var more []string
		if o.secure {
			listeners, between, more = "PLAINTEXT://"+n.addr+",SECURE://"+n.secure+",CONTROLLER://"+n.voter, "SECURE", secured(o.dir)
		}
		if err := writeProperties(n.args[3], o.properties, append([]string{
			"node.id=" + strconv.Itoa(n.id),
			"listeners=" + listeners,
			"inter.broker.listener.name=" + between,
			"controller.listener.names=CONTROLLER",
			"controller.quorum.bootstrap.servers=" + strings.Join(voters, ","),
			"log.dirs=" + filepath.Join(n.disk.path, "data"),
			"broker.rack=rack-" + strconv.Itoa(n.id),
			"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
			"log.cleaner.backoff.ms=1000",
			"admin.listener=" + n.admin,
		}, more...)...); err != nil {
			return err
		}
	}
	return nil
}

// kafka runs the project's own copy of Apache Kafka; see interop/internal/kafka.
func kafka(o options, nodes []*node) error {
	out, err := exec.Command("interop/internal/kafka/kafka", "cp", "broker").Output()
	if err != nil {
		return fmt.Errorf("interop/internal/kafka/kafka cp broker, from the root of the repository: %w", err)
	}
	jars := strings.TrimSpace(string(out))
	var voters []string
	for _, n := range nodes {
		voters = append(voters, fmt.Sprintf("%d@%s", n.id, n.voter))
	}
	for _, n := range nodes {
		file := filepath.Join(o.dir, fmt.Sprintf("%d.properties", n.id))
		if err := writeProperties(file, o.properties,
			"process.roles=broker,controller",
			"node.id="+strconv.Itoa(n.id),
			"controller.quorum.voters="+strings.Join(voters, ","),
			"listeners=PLAINTEXT://"+n.addr+",CONTROLLER://"+n.voter,
			"controller.listener.names=CONTROLLER",
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"log.dirs="+filepath.Join(n.disk.path, "data"),
			"offsets.topic.replication.factor=3",
			"min.insync.replicas=2",
			"broker.rack=rack-"+strconv.Itoa(n.id),
			"replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector",
			"group.initial.rebalance.delay.ms=0", "log.cleaner.backoff.ms=1000"); err != nil {
			return err
		}
		format := exec.Command("java", "-cp", jars, "kafka.tools.StorageTool", "format", "-t", "bmVtZXNpcy1vZi1rbGFtbQ", "-c", file)
		if out, err := format.CombinedOutput(); err != nil {
			return fmt.Errorf("format the directory of node %d: %w: %s", n.id, err, out)
		}
		n.args = []string{"java", "-server", "-Xms" + o.heap, "-Xmx" + o.heap, "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Djava.awt.headless=true",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars, "kafka.Kafka", file}
	}
	return nil
}

// writeProperties writes lines, and those of the file more, which take precedence.
func writeProperties(path, more string, lines ...string) error {
	text := strings.Join(lines, "\n") + "\n"
	if more != "" {
		own, err := os.ReadFile(more)
		if err != nil {
			return err
		}
		text += string(own)
	}
	return os.WriteFile(path, []byte(text), 0o644)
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
