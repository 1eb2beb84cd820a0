//go:build unix

package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stopTimeout is how long a suite has to clean up after SIGTERM.
const stopTimeout = 30 * time.Second

// runInSession runs a command, and then kills the processes that it has left behind.
func runInSession(cmd *exec.Cmd) error {
	// Some processes clear their environment, and others start a session. None does both.
	marker := fmt.Sprintf("INTEROP_SUITE_%s=1", rand.Text())
	cmd.Env = append(cmd.Env, marker)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	if err := cmd.Start(); err != nil {
		return err
	}

	err := cmd.Wait()
	session := cmd.Process.Pid

	// After SIGTERM a script ends at once, while its programs still remove their mounts and networks.
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		awaitEnd(session, marker, 0)
	}

	_ = syscall.Kill(-session, syscall.SIGKILL) // on a system without /proc, this is all
	awaitEnd(session, marker, syscall.SIGKILL)

	return err
}

// awaitEnd sends a signal to a suite's processes until none is left, or for stopTimeout. The signal 0 only waits.
func awaitEnd(session int, marker string, signal syscall.Signal) {
	for deadline := time.Now().Add(stopTimeout); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		left := processesOf(session, marker)
		if len(left) == 0 {
			return
		}

		for _, pid := range left {
			_ = syscall.Kill(pid, signal) // it may just have ended
		}
	}
}

// processesOf returns the live processes that are in the session or have the marker in their environment.
func processesOf(session int, marker string) []int {
	entries, _ := os.ReadDir("/proc") // other systems have none

	var pids []int
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}

		// The files of a process that has ended, or is another user's, count as empty.
		sid, _ := unix.Getsid(pid)
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
		if (sid == session || bytes.Contains(environment, []byte(marker))) && alive(pid) {
			pids = append(pids, pid)
		}
	}

	return pids
}

// alive reports whether a process exists, and is not a zombie.
func alive(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err == nil && !bytes.Contains(status, []byte("State:\tZ"))
}
