package server

import (
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/storage/disk"
)

// sysSender is the state of a sendmsg(2) or sendfile(2) that may have to wait for the socket.
type sysSender struct {
	iovecs  []unix.Iovec
	msg     unix.Msghdr
	flags   int
	from    disk.Sender
	off     int64
	left    int
	err     error
	sendmsg func(fd uintptr) bool // method values, made once
	sendfil func(fd uintptr) bool
}

// mostSpliced bounds one call of sendfile, so that other goroutines get the processor.
const mostSpliced = 4 << 20

func (o *sender) canSplice() bool { return o.c.raw != nil }

// writeAll sends pieces together. raw is nil unless nc is a socket.
func (o *sender) writeAll(nc net.Conn, raw syscall.RawConn, pieces [][]byte, more bool) error {
	if raw == nil || !quiet && len(pieces) == 1 && !more {
		return o.writeEach(nc, pieces)
	}
	s := &o.sys
	if s.sendmsg == nil {
		s.sendmsg = o.stepSendmsg
	}
	s.iovecs = s.iovecs[:0]
	left := 0
	for _, b := range pieces {
		v := unix.Iovec{Base: &b[0]}
		v.SetLen(len(b))
		s.iovecs = append(s.iovecs, v)
		left += len(b)
	}
	s.left, s.err, s.flags = left, nil, unix.MSG_NOSIGNAL
	if more {
		s.flags |= unix.MSG_MORE
	}
	s.msg = unix.Msghdr{}
	s.msg.Iov = &s.iovecs[0]
	s.msg.SetIovlen(len(s.iovecs))
	err := raw.Write(s.sendmsg)
	runtime.KeepAlive(pieces)
	s.msg = unix.Msghdr{}
	clear(s.iovecs)
	if err == nil {
		err = s.err
	}
	return err
}

// stepSendmsg sends until the socket is full or everything is sent.
func (o *sender) stepSendmsg(fd uintptr) bool {
	s := &o.sys
	for {
		r, _, errno := syscall.RawSyscall(syscall.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&s.msg)), uintptr(s.flags))
		switch errno {
		case 0:
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			o.stall()
			return false
		default:
			s.err = os.NewSyscallError("sendmsg", errno)
			return true
		}
		n := int(r)
		o.wrote(n)
		if s.left -= n; s.left == 0 {
			return true
		}
		s.advance(n)
	}
}

// advance skips n bytes that were sent.
func (s *sysSender) advance(n int) {
	first := len(s.iovecs) - int(s.msg.Iovlen)
	for n >= int(s.iovecs[first].Len) {
		n -= int(s.iovecs[first].Len)
		first++
	}
	v := &s.iovecs[first]
	v.Base = (*byte)(unsafe.Add(unsafe.Pointer(v.Base), n))
	v.SetLen(int(v.Len) - n)
	s.msg.Iov = v
	s.msg.SetIovlen(len(s.iovecs) - first)
}

// splice sends n bytes of a file, starting at off, from the page cache to the socket.
func (o *sender) splice(from disk.Sender, off int64, n int) error {
	s := &o.sys
	if s.sendfil == nil {
		s.sendfil = o.stepSendfile
	}
	s.from, s.off, s.left, s.err = from, off, n, nil
	err := o.c.raw.Write(s.sendfil)
	s.from = nil
	if err == nil {
		err = s.err
	}
	return err
}

func (o *sender) stepSendfile(fd uintptr) bool {
	s := &o.sys
	for s.left > 0 {
		n, err := s.from.SendTo(fd, s.off, min(s.left, mostSpliced))
		if n > 0 {
			s.off += int64(n)
			s.left -= n
			o.wrote(n)
		}
		switch {
		case err == syscall.EINTR:
		case err == syscall.EAGAIN:
			o.stall()
			return false
		case err != nil:
			s.err = fmt.Errorf("sendfile: %w", err)
			return true
		case n == 0:
			s.err = fmt.Errorf("sendfile: the file ends %d bytes before the reply does: %w", s.left, io.ErrUnexpectedEOF)
			return true
		}
	}
	return true
}
