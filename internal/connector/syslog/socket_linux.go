package syslog

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// prepareSocket asks for a large buffer, and for the number of dropped datagrams. The socket works without either.
func prepareSocket(conn *net.UDPConn) {
	_ = conn.SetReadBuffer(socketBytes)

	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RXQ_OVFL, 1) })
	}
}

// droppedBySystem returns how many datagrams the socket has had no room for since it was opened.
func droppedBySystem(control []byte) (total uint32, ok bool) {
	messages, _ := unix.ParseSocketControlMessage(control)
	for _, m := range messages {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_RXQ_OVFL && len(m.Data) >= 4 {
			return binary.NativeEndian.Uint32(m.Data), true
		}
	}
	return 0, false
}
