//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/testing/launcher"
)

// node is a process of klamm. Node 1 is the only controller.
type node struct {
	id         int
	binary     string
	dir        string
	properties []string

	// These are set while it runs.
	process *launcher.Process
	ended   chan struct{} // closed at the end of its log
	client  *client.Client
	readyIn time.Duration
}

// newNode returns a node without data, which the caller must remove.
func (b *bench) newNode(id int, binary string, properties ...string) *node {
	return &node{id: id, binary: binary, dir: filepath.Join(b.dir, fmt.Sprint("node-", id)), properties: properties}
}

func clientAddress(id int) string { return fmt.Sprint("127.0.0.1:", *port+2*id-1) }

func controllerAddress(id int) string { return fmt.Sprint("127.0.0.1:", *port+2*id) }

func (n *node) pid() int { return n.process.Pid() }

func (n *node) prepare(ctx context.Context) (*launcher.Process, error) {
	c := launcher.Cluster{Broker: launcher.Klamm, Binary: n.binary, Dir: n.dir, DynamicVoters: true, Properties: n.properties}
	c.Nodes = []launcher.Node{{ID: 1, Controller: controllerAddress(1)}}

	data := filepath.Join(n.dir, "data")
	return c.Prepare(ctx, launcher.Node{ID: n.id, Address: clientAddress(n.id), Controller: controllerAddress(n.id), Data: data})
}

// start returns once the node is ready, and connects to it.
func (n *node) start(ctx context.Context) error {
	process, err := n.prepare(ctx)
	if err := errors.Join(err, launcher.CheckFree(clientAddress(n.id), controllerAddress(n.id))); err != nil {
		return err
	}

	// Polling a log file would be too coarse to time the start.
	log, output, err := os.Pipe()
	if err != nil {
		return err
	}
	process.Log = ""
	process.Output = output

	began := time.Now()
	err = process.Start()
	_ = output.Close() // so that the log ends with the process
	if err != nil {
		return errors.Join(err, log.Close())
	}

	n.process, n.ended = process, make(chan struct{})
	ready := make(chan time.Time, 1)
	go watchLog(log, ready, n.ended)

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
func watchLog(log *os.File, ready chan<- time.Time, ended chan<- struct{}) {
	defer close(ended)
	defer log.Close()

	for lines := bufio.NewScanner(log); lines.Scan(); {
		switch line := lines.Text(); {
		case strings.Contains(line, launcher.ReadyEvent):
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
	if n.process != nil {
		n.process.Stop()
		<-n.ended
		n.process = nil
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
