//go:build unix && (!linux || race)

package server

import "syscall"

// quiet is false: the race detector learns only from package syscall that what happened before a write to a socket
// happened before the read at its other end.
const quiet = false

// readSocket is read(2).
func readSocket(fd uintptr, p []byte) (int, error) { return syscall.Read(int(fd), p) }

// readable reports whether a socket has something to read, or an error. It uses the memory of one byte.
func readable(fd uintptr, p []byte) bool {
	_, _, err := syscall.Recvfrom(int(fd), p[:1], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	return err != syscall.EAGAIN
}
