package restproxy

import (
	"bufio"
	"bytes"
	"cmp"
	"net"
	"net/http"
	"sync"
	"time"
)

// corkedWriter is the response of a WebSocket. The library writes each message with a system call of its own, and this can
// collect them instead.
type corkedWriter struct {
	http.ResponseWriter
	out corkedConn
}

// Hijack implements http.Hijacker.
func (w *corkedWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(w.ResponseWriter).Hijack()
	if err == nil {
		err = buffers.Flush()
	}
	if err != nil {
		return nil, nil, err
	}

	w.out.conn = conn
	buffers.Writer.Reset(&w.out)
	return conn, buffers, nil
}

// corkedConn is the writing side of a connection. It is safe for concurrent use.
type corkedConn struct {
	conn net.Conn

	mu        sync.Mutex    // is held while bytes are sent, which keeps them in order
	collected *bytes.Buffer // nil outside of together
}

// Write implements io.Writer.
func (c *corkedConn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.collected != nil {
		return c.collected.Write(p)
	}
	return c.conn.Write(p)
}

// together sends all that is written during a call of write at its end. That is about size bytes. Calls must not overlap.
func (c *corkedConn) together(size int, write func() error) error {
	c.mu.Lock()
	c.collected = bytes.NewBuffer(make([]byte, 0, size))
	c.mu.Unlock()

	failure := write()

	c.mu.Lock()
	defer c.mu.Unlock()
	defer time.AfterFunc(sendTimeout, func() { _ = c.conn.Close() }).Stop()

	_, err := c.collected.WriteTo(c.conn)
	c.collected = nil
	return cmp.Or(failure, err)
}
