//go:build !unix

package server

import (
	"net"
	"syscall"
)

// rawConn returns nil: other systems use the portable calls.
func rawConn(net.Conn) syscall.RawConn { return nil }

func (c *conn) tryRead(uintptr) bool { panic("server: raw read without a raw connection") }

func (h *hurried) tryRead(uintptr) bool { panic("server: raw read without a raw connection") }

func (h *hurried) ready(uintptr) bool { panic("server: raw read without a raw connection") }
