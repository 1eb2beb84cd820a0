//go:build unix

package server

import (
	"io"
	"net"
	"syscall"
)

// rawConn returns the raw connection for reading from and writing to a socket, or nil if nc is not one.
func rawConn(nc net.Conn) syscall.RawConn {
	if _, ok := nc.(*net.TCPConn); !ok {
		if _, ok := nc.(*net.UnixConn); !ok {
			return nil
		}
	}
	raw, err := nc.(syscall.Conn).SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// tryRead is called with the socket's descriptor when there may be bytes. It gets a buffer, tries to read into
// it, and gives it back if the goroutine has to wait. It reports whether it is done.
func (c *conn) tryRead(fd uintptr) bool {
	p, err := c.space()
	if err != nil {
		c.readErr = err
		return true
	}
	for {
		n, err := readSocket(fd, p)
		switch {
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN && len(c.Woken) > 0:
			c.readErr = errWoken
		case err == syscall.EAGAIN:
			c.rest()
			return false
		case err != nil:
			c.readErr = err
		case n == 0:
			c.readErr = io.EOF
		default:
			c.filled(n, len(p))
		}
		return true
	}
}

// tryRead is called with the socket's descriptor, and reads what has arrived.
func (h *hurried) tryRead(fd uintptr) bool {
	var err error
	for h.n, err = readSocket(fd, h.p); err == syscall.EINTR; h.n, err = readSocket(fd, h.p) {
	}
	switch h.err = err; {
	case err == syscall.EAGAIN:
		h.n, h.err = 0, notYet{}
	case err != nil:
		h.n = 0
	case h.n == 0:
		h.err = io.EOF
	}
	return true
}

// ready reports whether there may be something to read. It is called again after the socket has said so.
func (h *hurried) ready(fd uintptr) bool {
	if h.awaiting {
		return true
	}
	h.awaiting = true
	return readable(fd, h.first[:])
}
