// Package child runs commands that do not outlive this process, even if it is killed.
package child

import (
	"os"
	"os/exec"
	"runtime"
)

// Run runs a command, and calls started once it has begun. When the command or this process ends, the command's own
// children are killed. dir is removed then too, as far as the system allows that after a crash; it may be "".
func Run(cmd *exec.Cmd, dir string, started func()) error {
	// Linux ties the life of a child to the thread that has started it.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer os.RemoveAll(dir)

	release, err := startTied(cmd, dir)
	if err != nil {
		return err
	}
	defer release()

	started()
	return cmd.Wait()
}
