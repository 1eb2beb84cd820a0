package launcher

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// ReadyEvent is in the line that Klamm logs once it serves.
const ReadyEvent = `"event":"ready"`

const (
	// timeout is how long anything may take on a busy machine. It only guards against a hang.
	timeout      = 3 * time.Minute
	pollInterval = 20 * time.Millisecond
)

// Process is a program that can be started again. It is down before Start, and after Kill or Stop.
type Process struct {
	Args []string
	// Env is added to the caller's environment.
	Env []string
	// Log is the file to which its output is appended. Without one, the output goes to Output, or is discarded.
	Log         string
	Output      io.Writer
	SysProcAttr *syscall.SysProcAttr
	// IsFragile makes Kill ask the process to end. It is for an emulator that loses what it has confirmed otherwise.
	IsFragile bool

	extraFiles []*os.File
	logStart   int64     // the size of the log at the last start
	cmd        *exec.Cmd // nil while it is down
	done       chan struct{}
}

// Start starts the process, and does not wait until it is ready.
func (p *Process) Start() error {
	cmd := exec.Command(p.Args[0], p.Args[1:]...)
	cmd.Env = append(os.Environ(), p.Env...)
	cmd.SysProcAttr = p.SysProcAttr
	cmd.ExtraFiles = p.extraFiles
	cmd.Stdout, cmd.Stderr = p.Output, p.Output

	if p.Log != "" {
		log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		defer log.Close()

		if p.logStart, err = log.Seek(0, io.SeekEnd); err != nil {
			return err
		}
		cmd.Stdout, cmd.Stderr = log, log
	}

	if err := cmd.Start(); err != nil {
		return err
	}

	done := make(chan struct{})
	p.done, p.cmd = done, cmd
	go func() {
		_ = cmd.Wait() // Exited reports the result
		close(done)
	}()

	return nil
}

// Ready reports whether Klamm has written ReadyEvent to Log since its last start.
func (p *Process) Ready() bool {
	log, _ := os.ReadFile(p.Log) // without a log, it is not ready
	return int64(len(log)) > p.logStart && bytes.Contains(log[p.logStart:], []byte(ReadyEvent))
}

// Await waits until a condition such as Ready holds. It fails if the process or the context ends first.
func (p *Process) Await(ctx context.Context, holds func() bool) error {
	for !holds() {
		if err := cmp.Or(p.Exited(), ctx.Err()); err != nil {
			return fmt.Errorf("%w; its log %s ends with:\n%s", err, p.Log, Tail(p.Log, 5))
		}
		time.Sleep(pollInterval)
	}

	return nil
}

// Pid returns the id of the process, which must not be down.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the process of the last start has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Running reports whether the process has been started, and has not ended.
func (p *Process) Running() bool { return p.cmd != nil && p.Exited() == nil }

// Exited returns an error with the exit status if the process has ended without Kill or Stop.
func (p *Process) Exited() error {
	cmd := p.cmd
	if cmd == nil {
		return nil
	}

	select {
	case <-p.done:
		return fmt.Errorf("its process has ended (%v)", cmd.ProcessState)
	default:
		return nil
	}
}

// Signal sends a signal to the process, which must not be down. It is no error if the process has exited.
func (p *Process) Signal(signal os.Signal) error {
	if err := p.cmd.Process.Signal(signal); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Kill ends the process at once, if it runs.
func (p *Process) Kill() {
	if p.IsFragile {
		p.Stop()
	}

	p.end(syscall.SIGKILL)
}

// Stop asks the process to end, if it runs, and waits for that.
func (p *Process) Stop() { p.end(syscall.SIGTERM) }

func (p *Process) end(signal os.Signal) {
	if p.cmd != nil {
		_ = p.Signal(signal)
		<-p.done
		p.cmd = nil
	}
}

// PeakMemory returns the most bytes that the running process has had resident. It needs Linux.
func (p *Process) PeakMemory() (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		return 0, err
	}

	var kibibytes int64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kibibytes)
	return kibibytes << 10, err
}

// Tail returns the last lines of a file, or nothing if it cannot be read.
func Tail(path string, count int) string {
	text, _ := os.ReadFile(path)
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))

	return string(bytes.Join(lines[max(len(lines)-count, 0):], []byte("\n")))
}
