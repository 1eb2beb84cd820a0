//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// sampleInterval is the pause between two readings of a process that is about to end.
const sampleInterval = 2 * time.Millisecond

// counts are what all nodes have done together. Bytes are those of files and connections, as system calls have passed them.
type counts struct {
	read, written, requests int64
}

func (c counts) plus(other counts) counts {
	return counts{c.read + other.read, c.written + other.written, c.requests + other.requests}
}

func (c counts) times(n int64) counts { return counts{c.read * n, c.written * n, c.requests * n} }

// usage is what a step has taken.
type usage struct {
	counts
	// memory is the most bytes that one node has had resident.
	memory int64
	// elapsed is no part of any bound. It only says for how long the nodes' periodic work was counted too.
	elapsed time.Duration
}

// String returns the usage for people.
func (u usage) String() string {
	return fmt.Sprintf("read %.1f MiB, wrote %.1f MiB, %d requests, peak %d MiB, %.1f s",
		float64(u.read)/mebibyte, float64(u.written)/mebibyte, u.requests, u.memory/mebibyte, u.elapsed.Seconds())
}

// meter counts what nodes do between begin and finish, including nodes that start or end meanwhile.
type meter struct {
	nodes map[*launcher.Process]*meteredNode
	began time.Time
	used  usage // by the nodes that have ended
}

// meteredNode is a process that runs.
type meteredNode struct {
	pid     int
	metrics func(context.Context) ([]byte, error)
	// before is what it had done at begin.
	before counts
}

// add meters a process that has just started. metrics gets its page of metrics.
func (m *meter) add(p *launcher.Process, metrics func(context.Context) ([]byte, error)) {
	m.nodes[p] = &meteredNode{pid: p.Pid(), metrics: metrics}
}

// forget stops metering a process.
func (m *meter) forget(p *launcher.Process) { delete(m.nodes, p) }

// begin starts to count from zero.
func (m *meter) begin(ctx context.Context) error {
	m.used = usage{}
	m.began = time.Now()

	for p, n := range m.nodes {
		requests, err := n.requests(ctx)
		if err != nil {
			return errors.Join(p.Exited(), err)
		}

		now, err := n.sample()
		if err != nil {
			return err
		}
		n.before = now.counts
		n.before.requests = requests

		// This resets the peak to what is resident now; see proc_pid_clear_refs(5).
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.pid), []byte("5"), 0); err != nil {
			return err
		}
	}

	return nil
}

// finish returns what the nodes have used since begin.
func (m *meter) finish(ctx context.Context) (usage, error) {
	for p, n := range m.nodes {
		now, err := n.read(ctx)
		if err != nil {
			return usage{}, errors.Join(p.Exited(), err)
		}
		m.charge(n, now)
	}

	m.used.elapsed = time.Since(m.began)
	return m.used, nil
}

// end calls a function that ends a process, and counts what the process does until then.
func (m *meter) end(ctx context.Context, p *launcher.Process, end func()) error {
	n := m.nodes[p]
	last, err := n.read(ctx)
	if err != nil {
		return errors.Join(p.Exited(), err)
	}

	ended := make(chan struct{})
	go func() {
		defer close(ended)
		end()
	}()

	// A clean stop writes checkpoints, and the counters vanish with the process. The last reading that succeeds is close enough,
	// because a node syncs what it has written before it exits.
	for {
		if now, err := n.sample(); err == nil {
			now.requests = last.requests
			last = now
		}

		select {
		case <-time.After(sampleInterval):
		case <-ended:
			m.charge(n, last)
			m.forget(p)
			return nil
		}
	}
}

// charge adds what a node has done since begin.
func (m *meter) charge(n *meteredNode, now usage) {
	m.used.counts = m.used.plus(now.plus(n.before.times(-1)))
	m.used.memory = max(m.used.memory, now.memory)
}

// read returns what the node has used since it started. The bytes leave out the scrape that counts its requests.
func (n *meteredNode) read(ctx context.Context) (usage, error) {
	now, err := n.sample()
	if err != nil {
		return usage{}, err
	}

	now.requests, err = n.requests(ctx)
	return now, err
}

// sample returns the bytes and the peak of memory, which the kernel knows.
func (n *meteredNode) sample() (u usage, err error) {
	var errs [3]error
	u.read, errs[0] = n.procField("io", "rchar:")
	u.written, errs[1] = n.procField("io", "wchar:")
	u.memory, errs[2] = n.procField("status", "VmHWM:")
	u.memory <<= 10

	return u, errors.Join(errs[:]...)
}

func (n *meteredNode) procField(file, label string) (value int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", n.pid, file))
	if err != nil {
		return 0, err
	}

	_, rest, _ := strings.Cut(string(text), label)
	_, err = fmt.Sscan(rest, &value)
	return value, err
}

// requests returns how many requests the node has handled, from clients and from other nodes.
func (n *meteredNode) requests(ctx context.Context) (int64, error) {
	page, err := n.metrics(ctx)
	if err != nil {
		return 0, err
	}

	return sumMetric(page, "kafka_network_requestmetrics_requests_total")
}
