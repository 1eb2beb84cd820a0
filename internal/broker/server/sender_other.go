//go:build !linux

package server

import (
	"net"
	"syscall"

	"github.com/klamm/klamm/internal/storage/disk"
)

// sysSender is empty: only Linux needs one.
type sysSender struct{}

func (o *sender) canSplice() bool { return false }

// writeAll sends pieces together if the system can. raw is nil unless nc is a socket.
func (o *sender) writeAll(nc net.Conn, raw syscall.RawConn, pieces [][]byte, _ bool) error {
	if raw == nil || len(pieces) == 1 {
		return o.writeEach(nc, pieces)
	}
	o.stall()
	v := net.Buffers(pieces)
	n, err := v.WriteTo(nc)
	o.wrote(int(n))
	return err
}

func (o *sender) splice(disk.Sender, int64, int) error { panic("server: splice without sendfile") }
