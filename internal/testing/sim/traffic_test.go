//go:build synctests

package sim

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// meter counts the requests that each node of a cluster handles. It implements node.Interceptor.
type meter struct {
	c *Cluster

	mu       sync.Mutex      // guards requests
	requests []*atomic.Int64 // one for each start of a node
}

// traffic is what a node has to deal with.
type traffic struct {
	requests    float64 // that it handles each second
	bytes       float64 // that it sends each second
	connections float64 // to it and from it
}

func (t traffic) String() string {
	return fmt.Sprintf("%.1f requests/s, %.0f bytes/s, %.1f connections", t.requests, t.bytes, t.connections)
}

// newMeter returns the meter of a cluster that has not started yet.
func newMeter(c *Cluster) *meter {
	m := &meter{c: c}
	c.Between = m
	return m
}

// Over implements node.Interceptor.
func (m *meter) Over(table rpc.Table, _ func(wire.UUID) string, _ *slog.Logger) rpc.Table {
	m.mu.Lock()
	defer m.mu.Unlock()
	count := new(atomic.Int64)
	m.requests = append(m.requests, count)
	return metered{table, count}
}

// measure waits, and returns the traffic of the mean node meanwhile, and the highest of each figure. No node may start meanwhile.
func (m *meter) measure(length time.Duration) (mean, highest traffic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, count := range m.requests {
		count.Store(0)
	}
	before := map[*Machine]int64{}
	for _, machine := range m.c.Machines {
		before[machine], _ = m.c.Net.Traffic(machine.Name)
	}

	time.Sleep(length)

	nodes := float64(len(m.c.Machines))
	add := func(mean, highest *float64, value float64) {
		*mean += value / nodes
		*highest = max(*highest, value)
	}
	for _, count := range m.requests {
		add(&mean.requests, &highest.requests, float64(count.Load())/length.Seconds())
	}
	for _, machine := range m.c.Machines {
		sent, connections := m.c.Net.Traffic(machine.Name)
		add(&mean.bytes, &highest.bytes, float64(sent-before[machine])/length.Seconds())
		add(&mean.connections, &highest.connections, float64(connections))
	}
	return mean, highest
}

// metered is a table that counts its calls.
type metered struct {
	rpc.Table
	count *atomic.Int64
}

// Lookup implements rpc.Table.
func (t metered) Lookup(listener string, key int16) *rpc.API {
	api := t.Table.Lookup(listener, key)
	if api == nil {
		return nil
	}

	counted := *api
	if api.Run != nil {
		counted.Run = func(ctx context.Context, calls []rpc.Call, replies []*rpc.Reply) {
			t.count.Add(int64(len(calls)))
			api.Run(ctx, calls, replies)
		}
		return &counted
	}
	counted.Handle = func(ctx context.Context, c *rpc.Call, r *rpc.Reply) {
		t.count.Add(1)
		api.Handle(ctx, c, r)
	}
	return &counted
}
