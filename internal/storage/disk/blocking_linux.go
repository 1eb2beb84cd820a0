package disk

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// A goroutine keeps its processor during a system call, until the runtime finds it in the same call twice. An idle runtime looks
// only every 10 ms, so it never notices a series of calls that each wait a millisecond for a volume. With two processors, commits
// and background work then leave none for the network. The runtime keeps these two functions for that purpose
// (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// blockingCall makes a system call that is expected to wait for the disk, and gives the processor to other goroutines first.
// Its arguments must not point into a stack or the heap, because nothing keeps such memory in place.
//
//go:nosplit
//go:norace
func blockingCall(trap, a1, a2, a3, a4 uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(trap, a1, a2, a3, a4, 0, 0)
	exitsyscall()
	return errno
}
