package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"time"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// mostKept is the size of the largest buffer that a Conn keeps while responses are much smaller, in bytes.
const mostKept = 1 << 20

// Conn is a connection of one goroutine, such as a fetcher's. Its methods must not be called concurrently, except Close and
// Nudge.
type Conn struct {
	c        *Client
	addr     string
	nc       net.Conn
	versions versions // nil before the first request of Kafka's protocol
	last     int32    // correlation id
	out, in  []byte
	nudges   nudges
	err      error // why the connection can no longer be used
}

// Connect connects to the node at addr (host:port).
func (c *Client) Connect(ctx context.Context, addr string) (*Conn, error) {
	nc, err := c.dial(ctx, addr)
	if err != nil {
		return nil, unsent(err)
	}
	conn := &Conn{c: c, addr: addr, nc: nc}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		nc.Close()
		return nil, unsent(errEnded)
	}
	c.own[conn] = struct{}{}
	return conn, nil
}

// Call sends a request, in the highest version that both nodes know, and waits for the response. It returns the version and
// the body without the header, which is valid until the next Call. After an error that does not come from the request
// itself, the connection is closed and all further calls fail.
func (c *Conn) Call(ctx context.Context, q wire.Message) (version int16, body []byte, err error) {
	if version, err = c.version(ctx, q); err != nil {
		return 0, nil, failed(q, c.addr, err)
	}
	if body, err = c.exchange(ctx, q, version); err != nil {
		return 0, nil, failed(q, c.addr, err)
	}
	return version, body, nil
}

// version returns the version in which to send a request. It asks the other node for its versions first, unless it can guess.
func (c *Conn) version(ctx context.Context, q wire.Message) (int16, error) {
	if q.Key() >= wire.FirstPrivate {
		return 0, nil
	}
	if c.versions != nil {
		return c.versions.of(q.Key())
	}
	if version, ok := c.c.guess.of(q); ok {
		return version, nil
	}

	body, err := c.exchange(ctx, askVersions(), versionOfAPIVersions)
	if err == nil {
		err = c.setVersions(body)
	}
	if err != nil {
		return 0, unsent(err)
	}
	return c.versions.of(q.Key())
}

// exchange sends one request and reads its response.
func (c *Conn) exchange(ctx context.Context, q wire.Message, version int16) ([]byte, error) {
	if c.err != nil {
		return nil, unsent(c.err)
	}
	if err := ctx.Err(); err != nil {
		return nil, unsent(err)
	}
	stop := context.AfterFunc(ctx, func() { c.nc.SetDeadline(time.Unix(1, 0)) })
	body, written, err := c.transfer(q, version)
	if !stop() {
		c.err = ctx.Err() // the deadline stays
	} else if err != nil {
		c.err = err
	}
	if c.err != nil {
		c.Close()
	}
	switch {
	case err == nil:
		return body, nil
	case !written:
		return nil, unsent(c.err)
	}
	return nil, c.err
}

// transfer does the input and output of exchange. written is false if the request certainly has not arrived as a whole.
func (c *Conn) transfer(q wire.Message, version int16) (body []byte, written bool, err error) {
	c.out = c.out[:0]
	guessed := c.versions == nil && q.Key() == fetchKey
	if guessed {
		c.last++
		c.out = appendRequest(c.out, askVersions(), versionOfAPIVersions, c.last, c.c.o.ClientID)
	}

	c.last++
	c.out = appendRequest(c.out, q, version, c.last, c.c.o.ClientID)
	if _, err := c.nc.Write(c.out); err != nil {
		return nil, false, err
	}
	if cap(c.out) > mostKept {
		c.out = nil
	}
	if cap(c.in) > mostKept && len(c.in) < cap(c.in)/4 {
		c.in = nil
	}
	if cap(c.in) == 0 {
		c.in = make([]byte, 0, 4<<10)
	}

	if guessed {
		if err := c.receiveVersions(c.last - 1); err != nil {
			c.c.guess.forget() // the node may have refused the version before it answered
			return nil, true, err
		}
	}
	if early := c.nudges.begin(q.Key(), version); early != nil {
		if err := c.writeNudge(early, version); err != nil {
			return nil, true, err
		}
	}

	frame, err := c.receive(q.Key(), version)
	if err != nil {
		return nil, true, err
	}
	c.in = frame
	body, err = readResponse(frame, q.Key(), version, c.last)
	return body, true, err
}

// receive returns the frame of the response, and discards the response to a nudge.
func (c *Conn) receive(key, version int16) ([]byte, error) {
	n, err := io.ReadAtLeast(c.nc, c.in[:cap(c.in)], 4)
	nudged := c.nudges.end()
	if err == io.EOF {
		err = errClosed
	}
	if err != nil {
		return nil, err
	}
	if !nudged {
		return readFrame(c.nc, c.in[:n])
	}

	// The read may have brought some of the second response too.
	end := int(min(int64(n), 4+int64(binary.BigEndian.Uint32(c.in[:4]))))
	rest := io.MultiReader(bytes.NewReader(c.in[end:n]), c.nc)
	frame, err := readFrame(c.nc, c.in[:end])
	if err != nil {
		return nil, err
	}

	size := make([]byte, 4, 64)
	if _, err := io.ReadFull(rest, size); err != nil {
		return nil, err
	}
	second, err := readFrame(rest, size)
	if err != nil {
		return nil, err
	}
	_, err = readResponse(second, key, version, nudgeID)
	return frame, err
}

// Wait waits until the other node closes the connection, and returns the reason. If ctx ends first, it returns the error of
// ctx, and the connection can still be used.
func (c *Conn) Wait(ctx context.Context) error {
	if c.err != nil {
		return c.err
	}
	stop := context.AfterFunc(ctx, func() { c.nc.SetReadDeadline(time.Unix(1, 0)) })
	n, err := c.nc.Read(make([]byte, 1))
	if !stop() && n == 0 && ctx.Err() != nil && isTimeout(err) {
		if err := c.nc.SetReadDeadline(time.Time{}); err == nil {
			return ctx.Err()
		}
	}
	switch {
	case n > 0:
		err = errors.New("there is a response without a request")
	case err == io.EOF:
		err = errClosed
	}
	c.err = err
	c.Close()
	return err
}

func isTimeout(err error) bool {
	var t net.Error
	return errors.As(err, &t) && t.Timeout()
}

// Close closes the connection. A call that is under way fails.
func (c *Conn) Close() error {
	c.c.mu.Lock()
	delete(c.c.own, c)
	c.c.mu.Unlock()
	return c.nc.Close()
}
