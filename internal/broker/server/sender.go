package server

import (
	"fmt"
	"net"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// gathered is how many bytes are copied into one buffer for one write.
	gathered = 64 << 10
	// copied is the largest piece that is copied. The system gets a larger one from where it is.
	copied = 4 << 10
	// mostPieces is how many pieces one system call takes (IOV_MAX).
	mostPieces = 1024
	// splicedFrom is the size from which a range of a file goes straight from the page cache to the socket.
	splicedFrom = 32 << 10
)

// sender sends replies with as few system calls as possible. It belongs to the goroutine that owns the writing
// side of a connection.
type sender struct {
	c    *conn
	mem  *[gathered]byte // from the server's pool; nil until a piece is copied
	buf  []byte          // copies, in mem
	iov  [][]byte        // what is to be sent, in order
	tail bool            // the last piece ends where buf ends
	sent int64           // bytes written since the last begin
	host *conn           // the connection whose reader this goroutine is; nil if it is no reader
	sys  sysSender

	sealing sealing
}

// begin makes the sender write to a connection.
func (o *sender) begin(c *conn) { o.c, o.sent = c, 0 }

// wrote notes that n bytes have left.
func (o *sender) wrote(n int) {
	o.sent += int64(n)
	if o.sent > gathered { // a client that takes a long reply is not idle
		o.c.active.Store(o.c.s.clock())
	}
}

// end forgets the connection and what has not been sent, and gives its memory back.
func (o *sender) end() {
	o.drop()
	o.dropSealed()
	if o.mem != nil {
		o.c.s.gathers.Put(o.mem)
	}
	o.c, o.mem, o.buf = nil, nil, nil
}

func (o *sender) drop() {
	clear(o.iov)
	o.iov, o.buf, o.tail = o.iov[:0], o.buf[:0], false
}

// reply adds a complete reply. The memory that it refers to must stay valid until flush.
func (o *sender) reply(r *rpc.Reply) error {
	size := r.Size() - 4
	if size > maxReply {
		return fmt.Errorf("a reply of %d bytes is larger than a frame can be", size)
	}
	putSize(r.Buf, size)
	at := 0
	for i := range r.Ranges {
		g := &r.Ranges[i]
		if g.At < at || g.At > len(r.Buf) {
			return fmt.Errorf("a range at %d does not fit into a reply of %d bytes, where the last one was at %d", g.At, len(r.Buf), at)
		}
		if err := o.bytes(r.Buf[at:g.At]); err != nil {
			return err
		}
		at = g.At
		var err error
		if g.Bytes != nil {
			err = o.bytes(g.Bytes)
		} else if g.Len > 0 {
			err = o.file(g.File, g.Offset, g.Len)
		}
		if err != nil {
			return err
		}
	}
	return o.bytes(r.Buf[at:])
}

// bytes adds a piece, which must stay valid until flush.
func (o *sender) bytes(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	if len(b) <= copied && o.fits(len(b)) {
		o.buf = append(o.buf, b...)
		o.grown(len(b))
		return nil
	}
	if len(o.iov) == mostPieces {
		if err := o.flush(); err != nil {
			return err
		}
	}
	o.iov = append(o.iov, b)
	o.tail = false
	return nil
}

// fits reports whether n more bytes can be copied. It gets the buffer for them if there is none yet.
func (o *sender) fits(n int) bool {
	if o.mem == nil {
		o.mem = o.c.s.gathers.Get().(*[gathered]byte)
		o.buf = o.mem[:0]
	}
	return len(o.buf)+n <= cap(o.buf) && (o.tail || len(o.iov) < mostPieces)
}

// grown notes that the last n bytes of buf are to be sent.
func (o *sender) grown(n int) {
	end := len(o.buf)
	if o.tail {
		last := &o.iov[len(o.iov)-1]
		*last = o.buf[end-len(*last)-n : end]
		return
	}
	o.iov = append(o.iov, o.buf[end-n:end])
	o.tail = true
}

// file adds n bytes of a file, starting at off. A short range is read and sent with its neighbours. A long one is
// sent at once, after everything that was added before.
func (o *sender) file(f disk.File, off int64, n int) error {
	if n < splicedFrom {
		if !o.fits(n) {
			if err := o.write(true); err != nil {
				return err
			}
			o.fits(n)
		}
		end := len(o.buf)
		if err := readFull(f, o.buf[end:end+n], off); err != nil {
			return err
		}
		o.buf = o.buf[:end+n]
		o.grown(n)
		return nil
	}
	if from, ok := f.(disk.Sender); ok && o.canSplice() {
		if err := o.write(true); err != nil {
			return err
		}
		return o.splice(from, off, n)
	}
	for n > 0 {
		if err := o.write(true); err != nil {
			return err
		}
		o.fits(0)
		k := min(n, cap(o.buf))
		if err := readFull(f, o.buf[:k], off); err != nil {
			return err
		}
		o.buf = o.buf[:k]
		o.grown(k)
		off, n = off+int64(k), n-k
	}
	return nil
}

// flush sends everything that was added.
func (o *sender) flush() error { return o.write(false) }

// write sends everything that was added. more tells the system that more bytes follow at once.
func (o *sender) write(more bool) error {
	if len(o.iov) == 0 {
		return nil
	}
	defer o.drop()

	if o.c.under != nil {
		return o.writeSealed(more)
	}
	return o.writeAll(o.c.nc, o.c.raw, o.iov, more)
}

// writeEach sends each piece with a write of its own.
func (o *sender) writeEach(nc net.Conn, pieces [][]byte) error {
	o.stall()
	for _, b := range pieces {
		n, err := nc.Write(b)
		o.wrote(n)
		if err != nil {
			return err
		}
	}
	return nil
}

func readFull(f disk.File, b []byte, off int64) error {
	n, err := f.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	return fmt.Errorf("reading %d bytes of %s at %d for a reply: got %d: %w", len(b), f.Name(), off, n, err)
}
