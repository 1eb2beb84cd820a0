//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// runCommand runs a shell command with clients of its own on the cluster. While it runs, the faults happen in turn,
// again and again; the next one waits until all replicas are in sync. It returns how many happened.
func runCommand(ctx context.Context, c *cluster, command string, plan []attack) (faults int, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	cmd.Env = append(os.Environ(), "BOOTSTRAP="+strings.Join(c.addrs(), ","), "NODES="+strconv.Itoa(len(c.nodes)),
		"RF="+strconv.Itoa(min(3, len(c.nodes))))
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for i := 0; len(plan) > 0; i++ {
		if err := plan[i%len(plan)].strike(ctx, c); err != nil {
			cancel()
			<-ended
			return i, err
		}
		select {
		case err := <-ended:
			return i + 1, err
		case <-time.After(2 * time.Second):
		}
	}
	return 0, <-ended
}

// strike begins and ends the faults once, and returns when the cluster has recovered.
func (a attack) strike(ctx context.Context, c *cluster) error {
	victims, err := a.victims(ctx, c)
	if err != nil {
		return err
	}
	c.mayEnd = slices.ContainsFunc(a, func(f fault) bool { return f.ends })
	defer func() { c.mayEnd = false }()
	if err := a.begin(ctx, c, victims); err != nil {
		return err
	}
	waited := pause(ctx, max(a.hold(), time.Second))
	if err := a.end(ctx, c, victims); err != nil {
		return err
	}
	if waited != nil {
		return nil // the command has ended
	}
	if err := c.awaitInSync(ctx, 2*time.Minute); err != nil && ctx.Err() == nil {
		return fmt.Errorf("after %s: %w", a.name(), err)
	}
	return nil
}
