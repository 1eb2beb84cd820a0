package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/bench/internal/usage"
)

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
	compiling time.Duration // the CPU time of the JIT compiler, which cpu leaves out
	restoring time.Duration // or 0 if the worker does not say
	memory    int64         // resident at the peak
}

// run runs a query as a new application until it has processed its input. The results go to the topic with the name id.
func (w *worker) run(ctx context.Context, query, id string, input ...string) (c cost, err error) {
	if _, err := w.admin.CreateTopic(ctx, partitions, 1, nil, id); err != nil {
		return c, err
	}
	pid := w.cmd.Process.Pid
	if _, err := usage.PeakMemory(pid); err != nil {
		return c, err
	}
	before, err := usage.CPUTime(pid)
	if err != nil {
		return c, err
	}
	began, compiledBefore := time.Now(), compilerTime(pid)
	fmt.Fprintln(w.in, query, id, strings.Join(input, " "))
	for done := false; !done; time.Sleep(50 * time.Millisecond) {
		if done, err = w.isDone(ctx, id, input); err != nil {
			return c, fmt.Errorf("%s: %w", id, err)
		}
	}
	c.wall = time.Since(began)
	if c.cpu, err = usage.CPUTime(pid); err != nil {
		return c, err
	}
	c.compiling = compilerTime(pid) - compiledBefore
	c.cpu -= before + c.compiling
	if c.memory, err = usage.PeakMemory(pid); err != nil {
		return c, err
	}
	fmt.Fprintln(w.in)
	_, err = fmt.Fscanln(w.out, &c.restoring)
	return c, err
}

// compilerTime returns the CPU time of a JVM's compiler threads, and 0 for another process.
func compilerTime(pid int) (total time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	for _, thread := range threads {
		// Other threads may end meanwhile.
		if name, _ := os.ReadFile(thread + "/comm"); strings.Contains(string(name), " CompilerThre") {
			stat, _ := os.ReadFile(thread + "/schedstat")
			var used time.Duration
			_, _ = fmt.Sscan(string(stat), &used)
			total += used
		}
	}
	return total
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
