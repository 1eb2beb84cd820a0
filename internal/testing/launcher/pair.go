//go:build unix

package launcher

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// pairMirror is the name of a pair's mirror.
const pairMirror = "primary"

// Pair is two Klamm clusters of three nodes. The standby runs the mirror service, which reaches the primary through relays.
type Pair struct {
	Primary, Standby Cluster

	link   []string // the addresses of the relays
	relays []*Relay
}

// StartPair starts a pair without a mirror, on 18 ports. The caller must close it.
func StartPair(ctx context.Context, klamm, dir string, port int, roundTrip time.Duration, properties ...string) (*Pair, error) {
	p, err := startPair(ctx, klamm, dir, port, roundTrip, properties)
	if err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// startPair returns what it has started, also with an error.
func startPair(ctx context.Context, klamm, dir string, port int, roundTrip time.Duration, properties []string) (*Pair, error) {
	const nodes = 3
	cluster := func(name string, port int) Cluster {
		dir := filepath.Join(dir, name)
		return Cluster{Broker: Klamm, Binary: klamm, Dir: dir, Properties: properties, Nodes: Loopback(dir, port, nodes)}
	}

	p := &Pair{Primary: cluster("primary", port), Standby: cluster("standby", port+2*nodes)}
	p.Standby.Nodes[0].Properties = []string{"klamm.services=mirror"}

	for i, n := range p.Primary.Nodes {
		listener := fmt.Sprint("127.0.0.1:", port+4*nodes+i)
		advertised := fmt.Sprint("127.0.0.1:", port+5*nodes+i)
		if err := CheckFree(n.Address, p.Standby.Nodes[i].Address, listener); err != nil {
			return p, err
		}

		relay, err := StartRelay(advertised, listener, roundTrip)
		if err != nil {
			return p, err
		}
		p.relays = append(p.relays, relay)
		p.link = append(p.link, advertised)

		p.Primary.Nodes[i].Properties = []string{
			fmt.Sprintf("listeners=PLAINTEXT://%s,LINK://%s,CONTROLLER://%s", n.Address, listener, n.Controller),
			fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,LINK://%s", n.Address, advertised),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LINK:PLAINTEXT,CONTROLLER:PLAINTEXT",
		}
	}

	return p, errors.Join(p.Primary.Start(ctx), p.Standby.Start(ctx))
}

// Close kills all nodes, and ends the relays.
func (p *Pair) Close() {
	_ = Stop(p.Primary.Dir, syscall.SIGKILL) // it fails only if it had to kill them
	_ = Stop(p.Standby.Dir, syscall.SIGKILL)
	for _, r := range p.relays {
		r.Close()
	}
}

// LinkBytes returns how much has passed between the clusters, in both directions together.
func (p *Pair) LinkBytes() (total int64) {
	for _, r := range p.relays {
		total += r.Bytes()
	}

	return total
}

// CreateMirror creates the pair's mirror, with more flags for klamm mirror create.
func (p *Pair) CreateMirror(ctx context.Context, flags ...string) error {
	return p.Mirror(ctx, "create", append(flags, "--set", "bootstrap.servers="+strings.Join(p.link, ","))...)
}

// Mirror runs a subcommand of klamm mirror on the pair's mirror.
func (p *Pair) Mirror(ctx context.Context, verb string, flags ...string) error {
	_, err := p.runMirror(ctx, verb, flags...)
	return err
}

// AwaitCut waits until the standby has a cut that is newer than the call.
func (p *Pair) AwaitCut(ctx context.Context) error {
	began := time.Now()
	return Retry(ctx, func() error {
		time.Sleep(time.Second) // each look starts a process

		waited := time.Since(began)
		out, err := p.runMirror(ctx, "describe", "-o", "json")
		if err != nil {
			return err
		}

		var d struct {
			Failover struct {
				CutSeconds *float64 `json:"cut_seconds"`
				Summary    string
			}
		}
		if err := json.Unmarshal(out, &d); err != nil {
			return err
		}

		if age := d.Failover.CutSeconds; age == nil || *age > waited.Seconds() {
			return fmt.Errorf("the standby has no new cut: %s", d.Failover.Summary)
		}
		return nil
	})
}

func (p *Pair) runMirror(ctx context.Context, verb string, flags ...string) ([]byte, error) {
	args := []string{"mirror", verb, pairMirror, "-b", p.Standby.Bootstrap(), "--timeout", "5m"}

	var messages bytes.Buffer
	command := exec.CommandContext(ctx, p.Standby.Binary, append(args, flags...)...)
	command.Stderr = &messages

	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("klamm mirror %s: %w: %s", verb, err, bytes.TrimSpace(messages.Bytes()))
	}
	return out, nil
}
