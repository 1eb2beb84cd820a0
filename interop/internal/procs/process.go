//go:build unix

// Package procs starts, kills and pauses the processes of a suite.
package procs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

// stallTimeout is how long anything may take on a busy machine before the run fails.
const stallTimeout = 3 * time.Minute

// Process is a program that can be started again.
type Process struct {
	Args []string
	// Log is the file that gets its output.
	Log string
	cmd *exec.Cmd // nil while it is down
}

// Start starts the process, and does not wait until it is ready.
func (p *Process) Start() error {
	log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd = cmd
	return nil
}

// Kill ends the process at once, if it runs.
func (p *Process) Kill() { p.end(syscall.SIGKILL) }

// Stop asks the process to end, if it runs, and waits for that.
func (p *Process) Stop() { p.end(syscall.SIGTERM) }

func (p *Process) end(signal os.Signal) {
	if p.cmd != nil {
		_ = p.cmd.Process.Signal(signal)
		_ = p.cmd.Wait()
		p.cmd = nil
	}
}

func (p *Process) whileKilled(f func() error) error {
	p.Kill()
	return errors.Join(f(), p.Start())
}

func (p *Process) whilePaused(f func() error) error {
	if err := p.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		return err
	}
	return errors.Join(f(), p.cmd.Process.Signal(syscall.SIGCONT))
}

// Attack kills and then pauses a random process of each group that is not empty. Each fault lasts until during returns, and the
// next one waits for after.
func Attack(rng *rand.Rand, during, after func() error, groups ...[]*Process) error {
	for _, victims := range groups {
		for _, fault := range []func(*Process, func() error) error{(*Process).whileKilled, (*Process).whilePaused} {
			if len(victims) == 0 {
				continue
			}
			if err := fault(victims[rng.IntN(len(victims))], during); err != nil {
				return err
			}
			if err := after(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Retry calls f until it succeeds, and returns its last error after some minutes.
func Retry(ctx context.Context, f func() error) error {
	ctx, cancel := context.WithTimeout(ctx, stallTimeout)
	defer cancel()
	for {
		err := f()
		if err == nil {
			return nil
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return err
		}
	}
}

// Main runs the program of a suite with a temporary directory, which stays after a failure.
func Main(name string, run func(ctx context.Context, dir string) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "klamm-"+name+"-")
	if err == nil {
		err = run(ctx, dir)
	}
	if err != nil {
		fmt.Printf("FAIL %s: %s; the logs are in %s\n", name, strings.ReplaceAll(err.Error(), "\n", " | "), dir)
		os.Exit(1)
	}
	_ = os.RemoveAll(dir)
}
