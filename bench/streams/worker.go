package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/streams"
)

// serve is the Go side of what Nexmark.java does.
func serve(broker, dir string, memoryBytes int64) error {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("stopped") {
		query, id, _ := strings.Cut(lines.Text(), " ")
		app, err := streams.New(topology(query), streams.Config{
			ApplicationID: id, Brokers: []string{broker}, StateDir: dir, MemoryBytes: memoryBytes,
			Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		if err != nil {
			return err
		}
		ctx, stop := context.WithCancel(context.Background())
		go func() {
			lines.Scan()
			stop()
		}()
		if err := app.Run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// worker is a process that runs queries.
type worker struct {
	cmd   *exec.Cmd
	in    io.WriteCloser
	out   *bufio.Reader
	admin *kadm.Client
}

func startWorker(ctx context.Context, admin *kadm.Client, args ...string) (w *worker, err error) {
	w = &worker{cmd: exec.CommandContext(ctx, args[0], args[1:]...), admin: admin}
	w.cmd.Stderr = os.Stderr
	if w.in, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	w.out = bufio.NewReader(out)
	return w, w.cmd.Start()
}

func (w *worker) close() {
	_ = w.in.Close()
	_ = w.cmd.Wait()
}

// cost is what a run has used, from the start of the application until it has committed everything.
type cost struct {
	cpu, wall time.Duration
	memory    int64 // resident at the peak
}

// run runs a query as a new application until it has processed its input.
func (w *worker) run(ctx context.Context, query, id string, input ...string) (c cost, err error) {
	pid := w.cmd.Process.Pid
	if _, err := usage.PeakMemory(pid); err != nil {
		return c, err
	}
	before, err := usage.CPUTime(pid)
	if err != nil {
		return c, err
	}
	began := time.Now()
	fmt.Fprintln(w.in, query, id)
	for done := false; !done; time.Sleep(50 * time.Millisecond) {
		if done, err = w.isDone(ctx, id, input); err != nil {
			return c, fmt.Errorf("%s: %w", id, err)
		}
	}
	c.wall = time.Since(began)
	if c.cpu, err = usage.CPUTime(pid); err != nil {
		return c, err
	}
	c.cpu -= before
	if c.memory, err = usage.PeakMemory(pid); err != nil {
		return c, err
	}
	fmt.Fprintln(w.in)
	_, err = w.out.ReadString('\n')
	return c, err
}

// isDone reports whether an application has committed its input and its repartition topics.
func (w *worker) isDone(ctx context.Context, id string, input []string) (bool, error) {
	committed, err := w.admin.FetchOffsets(ctx, id)
	if err != nil {
		return false, ctx.Err()
	}
	all, err := w.admin.ListTopics(ctx)
	if err != nil {
		return false, err
	}
	for name := range all {
		if strings.HasPrefix(name, id+"-") && strings.HasSuffix(name, "-repartition") {
			input = append(input, name)
		}
	}
	ends, err := w.admin.ListEndOffsets(ctx, input...)
	done := err == nil
	ends.Each(func(end kadm.ListedOffset) {
		at, _ := committed.Lookup(end.Topic, end.Partition)
		if strings.HasSuffix(end.Topic, "-repartition") {
			end.Offset-- // the last transaction marker
		}
		done = done && end.Err == nil && max(at.At, 0) >= end.Offset
	})
	return done, err
}
