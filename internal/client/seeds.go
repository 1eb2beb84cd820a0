package client

import (
	"cmp"
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// seedGrace is how long other addresses may take after the first has answered.
const seedGrace = 100 * time.Millisecond

// dialFunc opens a connection, like net.Dialer.DialContext.
type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// seedState is what a probe found at an address.
type seedState int

const (
	seedAnswers seedState = iota
	seedRefuses           // fails at once, so it delays nothing, and may come back
	seedAccepts           // accepts a connection and says nothing, like a frozen process
	seedSilent            // like a machine that is switched off
)

// seeds returns the addresses for the client library, and fails if no broker accepts a connection. The library tries its
// addresses in turn and waits seconds for each, so seeds tries them all at once, and leaves out those that stay silent.
func (c *Config) seeds(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, min(5*time.Second, c.Timeout))
	defer cancel()
	dial, connect := c.dialer(), c.network
	if connect == nil {
		connect = new(net.Dialer).DialContext
	}
	states, errs := make([]seedState, len(c.Brokers)), make([]error, len(c.Brokers))
	var probes sync.WaitGroup
	for i, addr := range c.Brokers {
		probes.Go(func() {
			if states[i], errs[i] = probeSeed(ctx, addr, connect, dial); states[i] == seedAnswers {
				time.AfterFunc(seedGrace, cancel)
			}
		})
	}
	probes.Wait()
	with := func(state seedState) (addrs []string) {
		for i, addr := range c.Brokers {
			if states[i] == state {
				addrs = append(addrs, addr)
			}
		}
		return addrs
	}
	switch {
	case slices.Contains(states, seedAnswers):
		return append(with(seedAnswers), with(seedRefuses)...), nil
	case slices.Contains(states, seedAccepts): // the brokers may only be busy
		return append(with(seedAccepts), with(seedRefuses)...), nil
	}
	return c.Brokers, cmp.Or(errs...)
}

// dialer returns how the client library connects, with TLS if it is configured. It returns nil if there is no choice of
// addresses, so that asking them is pointless.
func (c *Config) dialer() dialFunc {
	if len(c.Brokers) < 2 {
		return nil
	}
	cl, err := kgo.NewClient(c.opts...)
	if err != nil {
		return nil // Connect reports it
	}
	defer cl.Close()
	dial, _ := cl.OptValue(kgo.Dialer).(dialFunc)
	return dial
}

// probeSeed connects to an address. With dial, it also sends ApiVersions, which needs no login. Any reaction counts as an
// answer, because the first real request explains a wrong protocol or certificate better.
func probeSeed(ctx context.Context, addr string, connect, dial dialFunc) (seedState, error) {
	conn, err := connect(ctx, "tcp", addr)
	if err != nil && expired(ctx) {
		return seedSilent, err
	} else if err != nil {
		return seedRefuses, err
	}
	_ = conn.Close()
	if dial == nil {
		return seedAnswers, nil
	}
	if conn, err = dial(ctx, "tcp", addr); err == nil {
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
		if _, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 0)); err == nil {
			_, err = conn.Read(make([]byte, 4096))
		}
	}
	if err != nil && expired(ctx) {
		return seedAccepts, nil
	}
	return seedAnswers, nil
}

// expired reports whether ctx has ended. A connection can notice its deadline a moment before ctx does.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}
