package server

import (
	"bytes"
	"io"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/node/memnet"
)

// noRegistry registers nothing.
type noRegistry struct{}

func (noRegistry) Register(prometheus.Collector) error  { return nil }
func (noRegistry) MustRegister(...prometheus.Collector) {}
func (noRegistry) Unregister(prometheus.Collector) bool { return true }

// dialMemory connects over a pair of bounded pipes in memory.
func (r *rig) dialMemory() *client {
	a, b := memnet.Pipe()
	r.tb.Cleanup(func() { a.Close() })
	r.s.listeners[0].admit(b)
	return r.client(a)
}

// scripted is a connection on which chunks arrive, and then its end.
type scripted struct {
	net.Conn // for its addresses
	chunks   [][]byte
	written  bytes.Buffer
	once     sync.Once
	ended    chan struct{}
}

func (c *scripted) Read(p []byte) (int, error) {
	for len(c.chunks) > 0 && len(c.chunks[0]) == 0 {
		c.chunks = c.chunks[1:]
	}
	if len(c.chunks) == 0 {
		return 0, io.EOF
	}
	n := copy(p, c.chunks[0])
	c.chunks[0] = c.chunks[0][n:]
	return n, nil
}

func (c *scripted) Write(p []byte) (int, error)     { return c.written.Write(p) }
func (c *scripted) SetReadDeadline(time.Time) error { return nil }
func (c *scripted) Close() error                    { c.once.Do(func() { close(c.ended) }); return nil }
