//go:build unix

package main

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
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
		left, complete := processesOf(session, marker)
		if len(left) == 0 && complete {
			return
		}

		for _, pid := range left {
			_ = syscall.Kill(pid, signal) // it may just have ended
		}
	}
}

// processesOf returns the live processes that are in the session or have the marker in their environment. The list is not
// complete if a process was replacing its program meanwhile.
func processesOf(session int, marker string) (pids []int, complete bool) {
	entries, _ := os.ReadDir("/proc") // other systems have none

	complete = true
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}

		sid, _ := unix.Getsid(pid)
		environment, whole := environmentOf(pid)
		complete = complete && whole
		if (sid == session || bytes.Contains(environment, []byte(marker))) && alive(pid) {
			pids = append(pids, pid)
		}
	}

	return pids, complete
}

// Fields of /proc/PID/stat, numbered as in proc(5).
const (
	statState       = 3
	statMemoryBytes = 23
	statCodeStart   = 26
	statEnvStart    = 50
	statEnvEnd      = 51
)

// environmentOf returns a process's environment, and whether that is all of it. During an exec, Linux returns none or a part
// of it.
func environmentOf(pid int) (environment []byte, whole bool) {
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	stat := statOf(pid)
	if err != nil || len(stat) <= statEnvEnd || stat[statMemoryBytes] == "0" {
		return environment, true // it has ended, or is another user's or the kernel's
	}

	start, _ := strconv.ParseUint(stat[statEnvStart], 10, 64)
	end, _ := strconv.ParseUint(stat[statEnvEnd], 10, 64)
	loaded := stat[statCodeStart] != "0"
	return environment, loaded && uint64(len(environment)) == end-start
}

// statOf returns the fields of a process's status by their numbers, or nil. The first three elements are empty.
func statOf(pid int) []string {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return nil
	}

	afterName := stat[bytes.LastIndexByte(stat, ')')+1:] // the name may have spaces
	return append(make([]string, statState), strings.Fields(string(afterName))...)
}

// alive reports whether a process exists, and is neither a zombie nor dead.
func alive(pid int) bool {
	stat := statOf(pid)
	return len(stat) > statState && stat[statState] != "Z" && stat[statState] != "X"
}
