//go:build !race

package server

import (
	"syscall"
	"unsafe"
)

// quiet says that the scheduler is not told of socket calls. They never wait, so it needs no substitute for their
// threads. Telling it would wake the runtime's monitor thread each time when the process has been idle, which costs more
// than a small request.
const quiet = true

// readSocket is read(2) of a socket that does not block.
func readSocket(fd uintptr, p []byte) (int, error) {
	n, _, errno := syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// readable reports whether a socket has something to read, or an error. It uses the memory of one byte.
func readable(fd uintptr, p []byte) bool {
	_, _, errno := syscall.RawSyscall6(syscall.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(&p[0])), 1, syscall.MSG_PEEK|syscall.MSG_DONTWAIT, 0, 0)
	return errno != syscall.EAGAIN
}
