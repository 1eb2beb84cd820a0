//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/testing/launcher"
)

const (
	defaultBroker = "localhost:9092"
	// commandTimeout only guards against a hang.
	commandTimeout = 2 * time.Minute
	// A result that may still change is final once it has stayed the same for quietTime. If it would fail its case, it
	// gets failureTime instead, because the machine may be busy.
	quietTime   = 1500 * time.Millisecond
	failureTime = 20 * time.Second
)

// noExpiry are the flags that keep retention from deleting the records that cases write with old timestamps.
var noExpiry = []string{"--override", "log.retention.check.interval.ms=86400000"}

// trial is a job that runs, inside its namespaces.
type trial struct {
	job
	got results

	node *launcher.Process
	// cl reads what the case stores. It is nil without a node, and if the node needs a login.
	cl *client.Client
	// failing is set once a result has differed for failureTime. The later ones need not wait for as long.
	failing bool
}

// startNode starts the node whose topics are compared.
func (t *trial) startNode(ctx context.Context, addr string, args ...string) (err error) {
	t.node, err = t.startDev(ctx, addr, args...)
	if err != nil {
		return err
	}

	config, err := client.NewConfig(map[string]string{"bootstrap.servers": addr}, nil)
	if err != nil {
		return err
	}
	t.cl, err = config.Connect(ctx)
	return err
}

// startDev starts klamm dev, and waits until it is ready.
func (t *trial) startDev(ctx context.Context, addr string, args ...string) (*launcher.Process, error) {
	p := &launcher.Process{
		Args: append(launcher.DevCommand(t.Klamm, addr), args...),
		Log:  filepath.Join(t.Dir, addr+".log"),
	}
	if err := p.Start(); err != nil {
		return nil, err
	}

	if !until(ctx, p.Ready) {
		return nil, errors.New("klamm dev has not started; see " + p.Log)
	}
	return p, nil
}

// await notes results that queries or connectors may still change, once they are the recorded ones or final. selected
// accepts the names that observe may return.
func (t *trial) await(ctx context.Context, selected func(name string) bool, observe func() results) {
	want := maps.Clone(t.Recorded)
	maps.DeleteFunc(want, func(name, _ string) bool { return !selected(name) })
	isUnlisted := func(name string) bool { return !slices.Contains(t.Listed, name) }

	var last results
	changed := time.Now()
	until(ctx, func() bool {
		if now := observe(); !maps.Equal(now, last) {
			last = now
			changed = time.Now()
		}

		switch differing := want.differing(last); {
		case want != nil && len(differing) == 0:
			return true
		case want != nil && !t.failing && slices.ContainsFunc(differing, isUnlisted):
			t.failing = time.Since(changed) > failureTime
			return t.failing
		}
		return time.Since(changed) > quietTime
	})
	maps.Copy(t.got, last)
}

// until reports whether a condition has come to hold within commandTimeout.
func until(ctx context.Context, holds func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	pause := backoff.New(10*time.Millisecond, 400*time.Millisecond)
	for !holds() {
		if !pause.Wait(ctx) {
			return false
		}
	}
	return true
}

// shell runs a script until a command fails, and returns its standard output. The error includes standard error.
func shell(ctx context.Context, script string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, "sh", append([]string{"-euc", script, "sh"}, args...)...)
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return string(out), err
}

// outcome returns the result of something that a release may refuse.
func outcome(out string, err error) string {
	if err != nil {
		return fmt.Sprint(refused, " ", err, "\n", out)
	}
	return strings.TrimSpace("ok\n" + out)
}
