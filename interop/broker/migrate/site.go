//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// patience is how long anything may take on a busy machine.
const patience = 3 * time.Minute

// site is the directory in which the operator works, and the processes that run there.
type site struct {
	options
	// cleanups end what was started.
	cleanups []func()
}

func newSite(o options) (*site, error) {
	s := &site{options: o}
	if err := os.MkdirAll(s.path("bin"), 0o755); err != nil {
		return nil, err
	}
	return s, os.Symlink(o.klamm, s.path("bin/klamm"))
}

func (s *site) close() {
	for _, cleanup := range slices.Backward(s.cleanups) {
		cleanup()
	}
}

func (s *site) path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(s.dir, name)
}

// address returns the site's nth address.
func (s *site) address(n int) string { return fmt.Sprint("127.0.0.1:", s.port+n) }

func (s *site) write(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(s.path(name)), 0o755); err != nil {
		return err
	}
	return os.WriteFile(s.path(name), []byte(text), 0o600)
}

// shellArgs returns the command that runs a script in the directory, with profiles of its own.
func (s *site) shellArgs(script string) []string {
	return []string{
		"env", "-i", "HOME=" + s.dir, "PATH=" + s.path("bin") + ":" + os.Getenv("PATH"),
		"sh", "-ec", "cd \"$HOME\"\n" + script,
	}
}

// sh runs a script, and returns what it prints. The file transcript gets both.
func (s *site) sh(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	args := s.shellArgs(script)
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.WaitDelay = time.Second
	out, err := cmd.CombinedOutput()

	s.note("$ %s\n%s", script, out)
	if err != nil {
		return string(out), fmt.Errorf("%s: %w: %s", script, err, out[max(len(out)-600, 0):])
	}
	return string(out), nil
}

// do runs commands one after another.
func (s *site) do(ctx context.Context, commands ...string) error {
	_, err := s.sh(ctx, strings.Join(commands, "\n"))
	return err
}

func (s *site) note(format string, args ...any) {
	file, err := os.OpenFile(s.path("transcript"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return // no check depends on it
	}
	defer file.Close()

	fmt.Fprintf(file, "%s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// start starts a process whose output goes to NAME.log.
func (s *site) start(name string, args ...string) (*launcher.Process, error) {
	p := &launcher.Process{Args: args, Log: s.path(name + ".log")}
	s.cleanups = append(s.cleanups, p.Kill)
	s.note("start %s", name)
	return p, p.Start()
}

// serve starts a command line as a process.
func (s *site) serve(name, command string) (*launcher.Process, error) {
	return s.start(name, s.shellArgs("exec "+command)...)
}

// eventually calls f until it succeeds, and returns its last error if that takes too long.
func eventually(ctx context.Context, f func() error) error {
	deadline := time.Now().Add(patience)
	for {
		err := f()
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(500 * time.Millisecond)
	}
}

// inOrder calls functions until one fails.
func inOrder(ctx context.Context, all ...func(context.Context) error) error {
	for _, f := range all {
		if err := f(ctx); err != nil {
			return err
		}
	}
	return nil
}
