//go:build linux

package main

import (
	"bufio"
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

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
)

// node is a process of klamm. Node 1 is the only controller.
type node struct {
	id         int
	binary     string
	dir        string
	properties []string

	// These are set while it runs.
	cmd     *exec.Cmd
	ended   chan struct{} // closed at the end of its log
	client  *client.Client
	readyIn time.Duration
}

// newNode returns a node without data, which the caller must remove.
func (b *bench) newNode(id int, binary string, properties ...string) *node {
	return &node{id: id, binary: binary, dir: filepath.Join(b.dir, fmt.Sprint("node-", id)), properties: properties}
}

func clientAddress(id int) string { return fmt.Sprint("127.0.0.1:", *port+2*id-1) }

func (n *node) pid() int { return n.cmd.Process.Pid }

func (n *node) writeConfig() (string, error) {
	lines := []string{
		fmt.Sprint("node.id=", n.id),
		"controller.listener.names=CONTROLLER",
		fmt.Sprint("controller.quorum.bootstrap.servers=127.0.0.1:", *port+2),
		"log.dirs=" + filepath.Join(n.dir, "data"),
		"admin.listener=",
		"process.roles=broker,controller",
		fmt.Sprintf("listeners=PLAINTEXT://%s,CONTROLLER://127.0.0.1:%d", clientAddress(n.id), *port+2*n.id),
	}
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return "", err
	}
	file := filepath.Join(n.dir, "server.properties")
	return file, os.WriteFile(file, []byte(strings.Join(slices.Concat(lines, n.properties), "\n")), 0o600)
}

// start returns once the node is ready, and connects to it.
func (n *node) start(ctx context.Context) error {
	file, err := n.writeConfig()
	if err := errors.Join(err, checkFree(*port+2*n.id-1), checkFree(*port+2*n.id)); err != nil {
		return err
	}
	cmd := exec.Command(n.binary, "server", "--config", file)
	log, err := cmd.StderrPipe()
	if err != nil {
		return err
	}

	began := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	n.cmd, n.ended = cmd, make(chan struct{})
	ready := make(chan time.Time, 1)
	go watchLog(bufio.NewScanner(log), ready, n.ended)

	select {
	case at := <-ready:
		n.readyIn = at.Sub(began)
	case <-n.ended:
		return fmt.Errorf("node %d has ended", n.id)
	case <-ctx.Done():
		return ctx.Err()
	}
	n.client, err = n.connect(ctx)
	return err
}

// watchLog notes when a node is ready, and passes on its errors.
func watchLog(lines *bufio.Scanner, ready chan<- time.Time, ended chan<- struct{}) {
	defer close(ended)
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.Contains(line, `"event":"ready"`):
			ready <- time.Now()
		case strings.Contains(line, `"level":"ERROR"`), !strings.HasPrefix(line, "{"):
			fmt.Fprintln(os.Stderr, line)
		}
	}
}

func (n *node) connect(ctx context.Context, options ...kgo.Opt) (*client.Client, error) {
	config, err := client.NewConfig(map[string]string{"bootstrap.servers": clientAddress(n.id)}, nil)
	if err != nil {
		return nil, err
	}
	return config.Connect(ctx, append(options, kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0))...)
}

// stop stops the node cleanly, if it runs.
func (n *node) stop() {
	if n.client != nil {
		n.client.Close()
		n.client = nil
	}
	if n.cmd != nil {
		_ = n.cmd.Process.Signal(syscall.SIGTERM)
		<-n.ended
		_ = n.cmd.Wait()
		n.cmd = nil
	}
}

func (n *node) remove() {
	n.stop()
	_ = os.RemoveAll(n.dir) // or the end of the run does it
}

// createTopic creates a topic with one partition on this node. settings are key=value.
func (n *node) createTopic(ctx context.Context, name string, settings ...string) error {
	configs := map[string]*string{"flush.before.ack": new(strconv.FormatBool(*durable))}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	_, err := n.client.Admin.CreateTopic(ctx, 1, 1, configs, name)
	return err
}

// awaitTier waits until a condition holds for the partition of a tiered topic, and returns its state.
func (n *node) awaitTier(
	ctx context.Context, topic string, holds func(tiers.Partition) bool,
) (p tiers.Partition, err error) {
	err = await(ctx, func() error {
		status, err := tiers.Describe(ctx, n.client, tiers.Options{Topics: []string{topic}})
		if err != nil || status.Topic(topic) == nil {
			return errors.Join(err, fmt.Errorf("no leader reports %s", topic))
		}
		if p = status.Topic(topic).Partitions[0]; !holds(p) {
			return fmt.Errorf("the partition stays as it is: %+v", p)
		}
		return nil
	})
	return p, err
}

// checkFree keeps the run from putting load on a server that it has not started.
func checkFree(port int) error {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return fmt.Errorf("choose another -port: %w", err)
	}
	return l.Close()
}
