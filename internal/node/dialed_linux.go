//go:build !race

package node

import (
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// The calls here never wait, so the scheduler is not told of them. That would wake the runtime's monitor thread in an idle
// process, which costs more than a small request. The server treats its sockets in the same way.

// Read implements net.Conn.
func (d dialed) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}

	n, err := d.transfer("read", d.raw.Read, syscall.SYS_READ, p)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

// Write implements net.Conn.
func (d dialed) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		var n int
		n, err = d.transfer("write", d.raw.Write, syscall.SYS_WRITE, p[written:])
		written += n
	}
	return written, err
}

// transfer makes one system call with p, once the socket is ready for it.
func (d dialed) transfer(op string, whenReady func(func(fd uintptr) bool) error, call uintptr, p []byte) (int, error) {
	var result struct {
		n     uintptr
		errno syscall.Errno
	}
	err := whenReady(func(fd uintptr) bool {
		for {
			result.n, _, result.errno = syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&p[0])), uintptr(len(p)))
			if result.errno != syscall.EINTR {
				return result.errno != syscall.EAGAIN
			}
		}
	})

	switch {
	case err != nil:
		return 0, err
	case result.errno != 0:
		return 0, &net.OpError{Op: op, Net: "tcp", Source: d.LocalAddr(), Addr: d.RemoteAddr(),
			Err: os.NewSyscallError(op, result.errno)}
	}
	return int(result.n), nil
}
