//go:build unix

package child

import (
	"fmt"
	"os/exec"
	"syscall"
)

// watchdogScript waits for the end of its input, removes a directory, and kills its own process group.
const watchdogScript = `trap '' HUP INT TERM; read -r _; [ -z "$1" ] || rm -rf -- "$1"; kill -s KILL 0`

// startTied starts a command that cannot outlive this process, and neither can its children or dir. The caller must call
// release once the command has ended.
//
// The command has a process group of its own, so Ctrl-C reaches only this process, which then stops it in order.
func startTied(cmd *exec.Cmd, dir string) (release func(), err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	byKernel := dieWithParent(cmd.SysProcAttr)

	cmd.SysProcAttr.Pgid, release, err = startWatchdog(dir)
	if err != nil && !byKernel {
		return nil, fmt.Errorf("start the watchdog of the command: %w", err)
	}
	if err != nil { // an image without a shell
		release = func() {}
	}

	if err := cmd.Start(); err != nil {
		release()
		return nil, err
	}

	return release, nil
}

// startWatchdog starts the leader of a new process group. Only this process has the other end of its input.
func startWatchdog(dir string) (group int, release func(), err error) {
	watchdog := exec.Command("/bin/sh", "-c", watchdogScript, "watchdog", dir)
	watchdog.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	input, err := watchdog.StdinPipe()
	if err != nil {
		return 0, nil, err
	}
	if err := watchdog.Start(); err != nil {
		return 0, nil, err
	}

	return watchdog.Process.Pid, func() {
		_ = input.Close()
		_ = watchdog.Wait() // it kills itself
	}, nil
}
