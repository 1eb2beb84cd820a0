//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/rig"
)

// This file has the faults of processes and of their configuration.

const (
	certificateFile = "node.pem"
	validLong       = 365 * 24 * time.Hour
	validBriefly    = 24 * time.Hour
)

func (c *cluster) expireCertificate(context.Context) (remedy, error) {
	return func(context.Context) error { return c.writeCertificate(validLong) }, c.writeCertificate(validBriefly)
}

// writeCertificate replaces the key and the certificate of all nodes.
func (c *cluster) writeCertificate(valid time.Duration) error {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	key, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return err
	}

	template := &x509.Certificate{NotAfter: time.Now().Add(valid), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	if err != nil {
		return err
	}

	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})...)
	if err := os.WriteFile(c.path("next.pem"), text, 0o600); err != nil {
		return err
	}
	return os.Rename(c.path("next.pem"), c.path(certificateFile))
}

// skipDetail is a cluster that has outgrown a Prometheus which reads only /metrics.
func (c *cluster) skipDetail(ctx context.Context) (remedy, error) {
	p := c.prometheus
	withoutDetail, _, _ := strings.Cut(p.config, "  - job_name: klamm-detail")

	return func(ctx context.Context) error {
		return errors.Join(p.reconfigure(p.config), c.do(ctx, "topic delete wide -y"))
	}, errors.Join(p.reconfigure(withoutDetail), c.do(ctx, "topic create wide -p 2100 -r 3"))
}

// limitDescriptors leaves a node a few more descriptors than it has.
func (c *cluster) limitDescriptors(context.Context) (remedy, error) {
	pid := c.nodes[victim].Pid()
	open, err := rig.OpenDescriptors(pid)
	if err != nil {
		return nil, err
	}

	return func(context.Context) error { return rig.RestoreDescriptors(pid) }, rig.LimitDescriptors(pid, open+open/12)
}

// takeDescriptors lets clients connect to a node that keeps running out of descriptors. If it had none for five seconds on end,
// it would stop; see checkStopWithoutDescriptors.
func (c *cluster) takeDescriptors(ctx context.Context) (remedy, error) {
	pid := c.nodes[victim].Pid()

	var failed error
	stopped := repeat(ctx, func() {
		failed = cmp.Or(failed, rig.LimitDescriptors(pid, 0))
		if conn, err := net.Dial("tcp", c.address(clientPorts, victim)); err == nil {
			_ = conn.Close()
		}
		backoff.Sleep(ctx, pollInterval)
		failed = cmp.Or(failed, rig.RestoreDescriptors(pid))
	})

	return func(context.Context) error {
		stopped()
		return failed
	}, nil
}

// checkStopWithoutDescriptors leaves a voter no descriptor at all. Its writes then wait, so it must make way for the others,
// and say why.
func (c *cluster) checkStopWithoutDescriptors(ctx context.Context) error {
	followers, err := c.followers(ctx)
	if err != nil {
		return err
	}

	id := followers[len(followers)-1]
	node := c.nodes[id]
	if err := rig.LimitDescriptors(node.Pid(), 0); err != nil {
		return err
	}

	err = await(ctx, func() error {
		if !node.Running() {
			return nil
		}

		// Each change is a write to the metadata log.
		line := fmt.Sprint("topic alter orders --timeout 2s --set segment.ms=", time.Now().UnixMilli())
		return errors.Join(errors.New("the node has not stopped"), c.do(ctx, line))
	})

	if end := launcher.Tail(node.Log, 3); err == nil && !strings.Contains(end, "no file descriptor left") {
		err = fmt.Errorf("its log does not end with the cause:\n%s", end)
	}

	node.Kill()
	return errors.Join(err, c.revive(ctx, id))
}

// killNode kills a node that has the only replica of one topic, and that another needs for its min.insync.replicas.
func (c *cluster) killNode(ctx context.Context) (remedy, error) {
	err := c.do(ctx,
		fmt.Sprintf("topic create single --assign %d --wait", victim),
		"topic create strict -p 1 -r 3 -c min.insync.replicas=3 --wait",
	)
	if err != nil {
		return nil, err
	}

	c.nodes[victim].Kill()
	return func(ctx context.Context) error {
		return errors.Join(c.revive(ctx, victim), c.do(ctx, "topic delete single strict -y"))
	}, nil
}

func (c *cluster) loseQuorum(context.Context) (remedy, error) {
	c.nodes[1].Kill()
	c.nodes[2].Kill()

	return func(ctx context.Context) error { return c.revive(ctx, 1, 2) }, nil
}

// stallQuorum lets the disks of the controller's followers hang while topics are created.
func (c *cluster) stallQuorum(ctx context.Context) (remedy, error) {
	followers, err := c.followers(ctx)
	if err != nil {
		return nil, err
	}

	var restores []func()
	for _, id := range followers {
		restore, err := c.delaySyncs(ctx, id, time.Minute)
		if err != nil {
			return nil, err
		}
		restores = append(restores, restore)
	}

	var created int
	repeat(ctx, func() {
		created++
		_ = c.do(ctx, fmt.Sprintf("topic create stalled-%d -p 150 -r 3", created)) // it fails once the disks hang
	})

	return func(ctx context.Context) error {
		for i, id := range followers {
			restores[i]()
			c.nodes[id].Kill() // it may have stopped by itself
		}
		return c.revive(ctx, followers...)
	}, nil
}

// crashRepeatedly kills a node whenever Prometheus has seen it again.
func (c *cluster) crashRepeatedly(ctx context.Context) (remedy, error) {
	node := c.nodes[victim]

	var failed error
	stopped := repeat(ctx, func() {
		node.Kill()
		killed := time.Now()
		failed = errors.Join(failed, node.Start())

		// If this fails, the alert does not fire.
		_ = await(ctx, func() error { return c.prometheus.checkScrapedSince(ctx, c.address(adminPorts, victim), killed) })
	})

	return func(ctx context.Context) error {
		stopped()
		return errors.Join(failed, c.awaitHealth(ctx))
	}, nil
}
