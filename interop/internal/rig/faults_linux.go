package rig

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// detachTimeout limits how long strace may take to let go of a process.
const detachTimeout = 5 * time.Second

// OpenDescriptors returns how many file descriptors a process has.
func OpenDescriptors(pid int) (int, error) {
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return len(open), err
}

// LimitDescriptors sets the soft limit of a running process's file descriptors. Those that it has stay open.
func LimitDescriptors(pid, most int) error {
	return setSoftLimit(pid, func(uint64) uint64 { return uint64(most) })
}

// RestoreDescriptors raises that limit to the hard one, as Go does when a process starts.
func RestoreDescriptors(pid int) error {
	return setSoftLimit(pid, func(hard uint64) uint64 { return hard })
}

func setSoftLimit(pid int, choose func(hard uint64) uint64) error {
	var limit unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit); err != nil {
		return err
	}

	limit.Cur = choose(limit.Max)
	return unix.Prlimit(pid, unix.RLIMIT_NOFILE, &limit, nil)
}

// Inject changes the system calls of a running process until stop is called. fault is in strace's syntax, such as
// "fsync:error=EIO". The calls, and strace's own messages, are appended to the file log.
func Inject(ctx context.Context, pid int, fault, log string) (stop func(), err error) {
	calls, _, _ := strings.Cut(fault, ":")
	tracer := &launcher.Process{
		Args: []string{"strace", "-f", "-p", strconv.Itoa(pid), "-e", "trace=" + calls, "-e", "inject=" + fault},
		Log:  log,
	}
	if err := tracer.Start(); err != nil {
		return nil, err
	}

	// The fault may end the process, and with it strace, before anybody has seen it attached.
	isAttached := func() bool {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return err != nil || !strings.Contains(string(status), "TracerPid:\t0\n")
	}
	if err := tracer.Await(ctx, isAttached); err != nil {
		tracer.Kill()
		return nil, fmt.Errorf("strace did not attach to process %d: %w", pid, err)
	}

	return func() {
		// strace then detaches, and the process goes on. It waits forever for one that has exited during a delayed call.
		_ = tracer.Signal(os.Interrupt) // Kill follows anyway
		select {
		case <-tracer.Done():
		case <-time.After(detachTimeout):
		}
		tracer.Kill()
	}, nil
}
