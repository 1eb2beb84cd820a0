package server

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const (
	// Keys of the APIs of a login.
	saslHandshake    = 17
	saslAuthenticate = 36
	// mostBefore is the size of the largest request before the client has named its mechanism, in bytes.
	mostBefore = 4 << 10
	// rejectionTimeout limits the write of the response to a failed login.
	rejectionTimeout = time.Second
)

// login answers a client until it has authenticated with SASL. It handles one request at a time, and reads nothing that comes
// after the login.
func (c *conn) login(ctx context.Context, g *guestConn) error {
	c.Login, c.guest = c.l.Login.Begin(), g
	defer func() { c.guest = nil }()
	stop := context.AfterFunc(ctx, func() { c.nc.SetDeadline(time.Unix(1, 0)) })
	err := c.converse(ctx)
	if !stop() && err == nil {
		err = ctx.Err() // the deadline stays
	}
	if rejected, ok := errors.AsType[*rejection](err); ok {
		c.reject(rejected.response)
		return rejected.error
	}
	if err == nil {
		c.Principal = c.Login.Identity().Principal
	}
	return err
}

// rejection is the error of a login whose credentials or mechanism were refused. The client does not know yet.
type rejection struct {
	error
	response []byte // nil if the connection is only closed
}

// reject counts a failed login, and sends its response after a delay, which may outlast the login's timeout.
func (c *conn) reject(response []byte) {
	c.l.gate.reject(c.s.greeting, c.guest.guest)

	if response != nil {
		c.nc.SetWriteDeadline(time.Now().Add(rejectionTimeout))
		_ = c.reply(response) // the connection ends anyway
	}
}

// converse does the work of login.
func (c *conn) converse(ctx context.Context) error {
	bare := false // the client sends tokens without requests around them
	for c.Login.Identity() == nil {
		most := mostBefore
		if c.Login.Mechanism() != "" {
			most = c.l.Login.MaxRequest()
		}
		frame, err := c.frame(most)
		if err != nil {
			return err
		}
		if bare {
			reply, _, err := c.Login.Token(frame, c.Clock.Now())
			if err != nil {
				c.Login.HoldBack(ctx)
				return &rejection{error: err}
			}
			if err := c.reply(append(make([]byte, 4, 4+len(reply)), reply...)); err != nil {
				return err
			}
			continue
		}
		h, body, err := wire.ReadHeader(frame)
		known, _ := wire.APIOf(h.Key)
		switch {
		case h.Key == apiVersions && c.Login.Mechanism() == "":
			if err != nil && known.Min <= h.Version && h.Version <= known.Max {
				return err
			}
			if err != nil {
				body = nil // the version is unknown, and the response says so
			}
			if err := c.tellVersions(ctx, h, body); err != nil {
				return err
			}
			continue
		case h.Key != saslHandshake && h.Key != saslAuthenticate && c.Login.Mechanism() != "":
			return c.Login.Interrupted()
		case h.Key != saslHandshake && h.Key != saslAuthenticate:
			return &closing{reason: "the client does not log in; set security.protocol=SASL_PLAINTEXT or SASL_SSL in the client", attrs: []any{"api_key", h.Key, "api", known.Name}}
		case err != nil:
			return err
		case h.Version < known.Min || h.Version > known.Max:
			return &closing{reason: "this version of the API is not supported", attrs: []any{"api", known.Name, "version", h.Version}}
		}
		var a wire.Message
		d := wire.NewDecoder(body)
		if h.Key == saslHandshake {
			q := wire.NewSaslHandshakeRequest()
			if q.Decode(&d, h.Version); d.Err() == nil {
				a = c.Login.Handshake(q, c.Clock.Now())
				bare = h.Version == 0
			}
		} else {
			q := wire.NewSaslAuthenticateRequest()
			if q.Decode(&d, h.Version); d.Err() == nil {
				a = c.Login.Authenticate(q, c.Clock.Now())
			}
		}
		if d.Err() != nil {
			return d.Err()
		}
		failed := c.Login.Failed()
		if a, ok := a.(*wire.SaslAuthenticateResponse); ok && a == nil {
			return failed
		}

		response := a.Append(wire.AppendResponseHeader(make([]byte, 4, 256), h.Key, h.Version, h.CorrelationID), h.Version)
		if failed != nil {
			c.Login.HoldBack(ctx)
			return &rejection{failed, response}
		}
		if err := c.reply(response); err != nil {
			return err
		}
	}
	return nil
}

// loginStream returns what a login reads and writes.
func (c *conn) loginStream() io.ReadWriter {
	if c.l.tls != nil {
		return c.nc // the guest is below it
	}
	return c.guest
}

// frame reads the next request of a client that has not logged in.
func (c *conn) frame(most int) ([]byte, error) {
	in := c.loginStream()
	var head [4]byte
	if _, err := io.ReadFull(in, head[:]); err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(head[:])))
	if size < 0 || size > most {
		return nil, &closing{reason: misuse(head[:], "the request is larger than a client may send before it has logged in"), attrs: []any{"size", size, "limit", most}, count: c.s.metrics.refused.size}
	}
	// Memory grows with what arrives, whatever the size says.
	b := make([]byte, 0, min(size, mostBefore))
	for len(b) < size {
		if len(b) == cap(b) {
			c.l.gate.hold(c.guest.guest, min(size, 2*len(b)))
			grown := make([]byte, len(b), min(size, 2*len(b)))
			copy(grown, b)
			b = grown
		}
		n, err := in.Read(b[len(b):cap(b)])
		b = b[:len(b)+n]
		if err != nil && len(b) < size {
			return nil, err
		}
	}
	c.Did.Received(4 + size)
	return b, nil
}

// reply sends a frame whose first four bytes are for its size.
func (c *conn) reply(frame []byte) error {
	putSize(frame, len(frame)-4)
	n, err := c.loginStream().Write(frame)
	c.Did.Sent(int64(n))
	return err
}

// tellVersions answers ApiVersions as after the login.
func (c *conn) tellVersions(ctx context.Context, h wire.Header, body []byte) error {
	apis := c.l.apis.Load()
	for apis.of(apiVersions) == nil {
		if apis.next == nil {
			return c.unsupported(h, "")
		}
		select {
		case <-apis.next:
			apis = c.l.apis.Load()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	now := time.Now()
	r := &rpc.Reply{Buf: wire.AppendResponseHeader(make([]byte, 4, 2048), h.Key, h.Version, h.CorrelationID)}
	apis.of(apiVersions).Handle(ctx, &rpc.Call{Conn: &c.Conn, Header: h, Body: body, Arrived: now}, r)
	c.Did.Called(h.Key, h.Version, 1, now)
	c.identify(h.ClientID)
	if r.Close {
		return &closing{reason: "the reply to a request ends the connection", attrs: []any{"why", r.Reason}}
	}
	return c.reply(r.Buf)
}

// loginFailed logs and counts a login that failed.
func (l *listener) loginFailed(c *conn, err error) {
	l.s.metrics.refused.login.Inc()
	if !l.s.warnings.allow(time.Now()) {
		return
	}
	attrs := append(c.about(), "event", "login_failed", "mechanism", c.Login.Mechanism())
	reason := err.Error()
	if e := (*closing)(nil); errors.As(err, &e) {
		attrs = append(attrs, e.attrs...)
	} else if errors.Is(err, context.DeadlineExceeded) {
		reason = "the client did not log in within " + handshakeTimeout.String()
	}
	l.s.log.Warn("a client could not log in", append(attrs, "reason", reason)...)
}

// ended reports whether the client should have authenticated again before it called an API. Other nodes may stay.
func (c *conn) ended(api *servedAPI) bool {
	return c.Login != nil && c.Login.Ended(c.Clock.At(c.now)) &&
		api.Key != saslHandshake && api.Key != saslAuthenticate && !c.Node.Load()
}

// revocation is why the connection of a deleted user or token ends.
func (s *Server) revocation() *closing {
	return &closing{reason: "its user or delegation token was deleted", quiet: true, count: s.metrics.refused.login}
}
