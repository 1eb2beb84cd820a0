package child

import "syscall"

// dieWithParent asks the kernel to kill a process when its parent ends, and reports whether it can.
func dieWithParent(attributes *syscall.SysProcAttr) bool {
	attributes.Pdeathsig = syscall.SIGKILL
	return true
}
