//go:build !linux

package syslog

import "net"

// prepareSocket asks for a large buffer. The socket works without it.
func prepareSocket(conn *net.UDPConn) { _ = conn.SetReadBuffer(socketBytes) }

// droppedBySystem finds nothing, because only Linux reports dropped datagrams.
func droppedBySystem([]byte) (total uint32, ok bool) { return 0, false }
