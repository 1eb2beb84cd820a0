//go:build unix

package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// broker is the process that is killed and started again. One goroutine uses it.
type broker struct {
	*launcher.Process
	addr string
}

// prepareBroker configures a broker, with a listener on loopback.
func prepareBroker(ctx context.Context, o options) (*broker, error) {
	dir := filepath.Join(o.dir, "broker")
	c := launcher.Cluster{
		Broker:        o.broker,
		Binary:        o.klamm,
		Dir:           dir,
		DynamicVoters: o.broker == launcher.Klamm,
		Nodes:         launcher.Loopback(dir, o.port, 1),
	}
	node := c.Nodes[0]

	if err := launcher.CheckFree(node.Address); err != nil {
		return nil, err
	}

	process, err := c.Prepare(ctx, node)
	return &broker{Process: process, addr: node.Address}, err
}

// crash kills the broker. It returns an error if the broker had ended before.
func (b *broker) crash() error {
	if err := b.Exited(); err != nil {
		return fmt.Errorf("the broker ended on its own: %w\n%s", err, b.tail())
	}

	b.Kill()
	return nil
}

// tail is the end of the broker's log.
func (b *broker) tail() string { return launcher.Tail(b.Log, 5) }
