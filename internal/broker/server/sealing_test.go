package server

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"

	dto "github.com/prometheus/client_model/go"
)

// fourMiB asks toyRanges for that much of its file.
var fourMiB = []byte{'f', 0, 0, 0, 0, 0, 0x40, 0, 0}

func TestTheBytesOfTLSDoNotCountAsSent(t *testing.T) {
	r := start(t, secure(true))
	r.toys.fill(t, 4<<20)
	want := slices.Concat([]byte("<"), r.toys.memory, []byte(">"))

	c := r.dial()
	c.send(frame(toyRanges, 3, 1, fourMiB))
	c.expect(1, want)

	var sent dto.Metric
	eventually(t, "the reply is counted", func() bool {
		return r.s.listeners[0].sent.Write(&sent) == nil && sent.Counter.GetValue() > 0
	})
	if got := int(sent.Counter.GetValue()); got != 8+len(want) {
		t.Errorf("%d bytes are counted for a reply of %d", got, 8+len(want))
	}
}

func TestClosingDoesNotWaitForASenderBelowTLS(t *testing.T) {
	r := start(t, secure(true))
	r.toys.fill(t, 4<<20)

	c := r.dial()
	c.Conn.(*tls.Conn).NetConn().(*net.TCPConn).SetReadBuffer(64 << 10)
	for i := range 8 {
		c.send(frame(toyRanges, 3, int32(i), fourMiB))
	}

	stacks := make([]byte, 1<<20)
	eventually(t, "the sender waits for the client", func() bool {
		all := bytes.Split(stacks[:runtime.Stack(stacks, true)], []byte("\n\n"))
		return slices.ContainsFunc(all, func(stack []byte) bool {
			return bytes.Contains(stack, []byte("IO wait")) && bytes.Contains(stack, []byte("sendSealed"))
		})
	})

	served := r.connections()[0]
	served.under.closing.Store(true)
	if _, err := served.under.Write([]byte("goodbye")); err != net.ErrClosed {
		t.Errorf("a write beside the sender returns %v", err)
	}

	served.nc.Close()
	io.Copy(io.Discard, c)
	eventually(t, "the connection ends", func() bool { return len(r.connections()) == 0 })
}
