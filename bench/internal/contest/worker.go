package contest

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
)

// Worker is a process that runs queries. A line "QUERY APPLICATION TOPIC..." on its standard input starts one.
type Worker struct {
	In      io.WriteCloser
	Out     *bufio.Reader
	cmd     *exec.Cmd
	contest *Contest
}

// StartWorker starts a worker, which the caller must close.
func (c *Contest) StartWorker(ctx context.Context, args ...string) (w *Worker, err error) {
	w = &Worker{cmd: exec.CommandContext(ctx, args[0], args[1:]...), contest: c}
	w.cmd.Stderr = os.Stderr
	if w.In, err = w.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := w.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	w.Out = bufio.NewReader(out)
	return w, w.cmd.Start()
}

// Close waits until the worker has ended.
func (w *Worker) Close() {
	_ = w.In.Close()
	_ = w.cmd.Wait()
}

// Cost is what a run has used, from the start of the application until it has committed everything.
type Cost struct {
	CPU, Wall time.Duration
	Compiling time.Duration // the CPU time of the JIT compiler, which CPU leaves out
	Restoring time.Duration // or 0 if the worker does not say
	Memory    int64         // resident at the peak
}

// Run starts a query as a new application, and measures it until wait returns. The results go to the topic with the name id.
func (w *Worker) Run(ctx context.Context, query, id string, input []string, wait func() error) (c Cost, err error) {
	if _, err := w.contest.Admin.CreateTopic(ctx, Partitions, 1, nil, id); err != nil {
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
	began, compiledBefore := time.Now(), usage.CompilerTime(pid)
	fmt.Fprintln(w.In, query, id, strings.Join(input, " "))
	if err := wait(); err != nil {
		return c, fmt.Errorf("%s: %w", id, err)
	}
	c.Wall = time.Since(began)
	if c.CPU, err = usage.CPUTime(pid); err != nil {
		return c, err
	}
	c.Compiling = usage.CompilerTime(pid) - compiledBefore
	c.CPU -= before + c.Compiling
	c.Memory, err = usage.PeakMemory(pid)
	return c, err
}
