//go:build !linux

package server

import (
	"net"

	"github.com/klamm/klamm/internal/storage/disk"
)

// sysSender is empty: only Linux needs one.
type sysSender struct{}

func (o *sender) canSplice() bool { return false }

// writeAll sends the pieces together if the system can.
func (o *sender) writeAll(bool) error {
	if o.c.raw == nil || len(o.iov) == 1 {
		return o.writeEach()
	}
	o.stall()
	v := net.Buffers(o.iov)
	n, err := v.WriteTo(o.c.nc)
	o.wrote(int(n))
	return err
}

func (o *sender) splice(disk.Sender, int64, int) error { panic("server: splice without sendfile") }
