//go:build unix && !linux

package child

import "syscall"

// dieWithParent reports that only the watchdog can kill a process when its parent ends.
func dieWithParent(*syscall.SysProcAttr) bool { return false }
