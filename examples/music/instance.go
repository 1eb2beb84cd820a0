package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/examples/internal/demo"
	"github.com/klamm/klamm/streams"
)

const applicationID = "music-charts"

// serveCharts is the program of an instance. It prints its URL, and runs until its standard input closes, so that it cannot outlive
// the process that started it.
func (s station) serveCharts(ctx context.Context) error {
	listener, url, err := demo.Listen()
	if err != nil {
		return err
	}
	defer listener.Close()
	b := streams.NewBuilder()
	streams.UseSerde(b, s.songs)
	streams.UseSerde(b, s.plays)
	buildCharts(b)
	config := s.Config(applicationID)
	config.Endpoint = url
	app, err := streams.New(b, config)
	if err != nil {
		return err
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return app.Run(ctx) })
	group.Go(func() error { return demo.Serve(ctx, listener, app.Handler()) })
	fmt.Fprintln(s.Out, url)
	if err := group.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// instance is a process that runs serveCharts.
type instance struct {
	url    string
	cmd    *exec.Cmd
	ended  chan struct{}
	killed atomic.Bool
}

// startInstance starts this program again as an instance, and waits until that runs some of the tasks. If the instance fails, so
// does the group.
func (s station) startInstance(ctx context.Context, group *errgroup.Group) (*instance, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, program, append(s.Flags(), "-instance")...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	cmd.Cancel = stdin.Close
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		return nil, fmt.Errorf("an instance did not start: %w", cmd.Wait())
	}
	in := &instance{url: strings.TrimSpace(line), cmd: cmd, ended: make(chan struct{})}
	group.Go(func() error {
		defer close(in.ended)
		if err := cmd.Wait(); err != nil && ctx.Err() == nil && !in.killed.Load() {
			return fmt.Errorf("the instance at %s failed: %w", in.url, err)
		}
		return nil
	})
	_, err = demo.Poll(ctx, in.url+"/tasks", func(tasks []streams.TaskStatus) bool {
		return slices.ContainsFunc(tasks, func(task streams.TaskStatus) bool { return task.State == "running" })
	})
	return in, err
}

// kill ends the process as kill -9 does: it neither commits nor leaves the group.
func (in *instance) kill() error {
	in.killed.Store(true)
	err := in.cmd.Process.Kill()
	<-in.ended
	return err
}
