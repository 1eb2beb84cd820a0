package sasl

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
)

// Account is a user with whom a node logs in at other nodes.
type Account struct {
	// Mechanism is PLAIN, GSSAPI or one of the SCRAM family.
	Mechanism string
	// User is the name of this node's principal.
	User, Password string
	// Kerberos is for GSSAPI.
	Kerberos Ticketing
}

// Login returns a function that authenticates on a new connection to another node.
func (a Account) Login() func(ctx context.Context, host string, nc net.Conn) error {
	l := &login{Account: a}
	if a.Mechanism == GSSAPI {
		l.tickets = NewTickets(a.Kerberos)
	}
	return l.at
}

// login authenticates with an account.
type login struct {
	Account
	tickets *Tickets // nil unless the mechanism is GSSAPI
}

// mostReply is the size of the largest response to a login, in bytes.
const mostReply = 64 << 10

func (a *login) at(ctx context.Context, host string, nc net.Conn) error {
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	err := a.exchange(ctx, host, nc)
	if !stop() && !errors.Is(err, ctx.Err()) {
		return ctx.Err()
	}
	return err
}

func (a *login) exchange(ctx context.Context, host string, nc net.Conn) error {
	q, h := wire.NewSaslHandshakeRequest(), wire.NewSaslHandshakeResponse()
	q.Mechanism = a.Mechanism
	if err := exchange(nc, q, 1, h); err != nil {
		return err
	}
	if h.ErrorCode != 0 {
		return fmt.Errorf("the other node does not accept the mechanism %s, only %v: %w", a.Mechanism, h.Mechanisms, code.Error(h.ErrorCode))
	}
	send := func(token []byte) ([]byte, error) {
		q, r := wire.NewSaslAuthenticateRequest(), wire.NewSaslAuthenticateResponse()
		q.AuthBytes = token
		if err := exchange(nc, q, 2, r); err != nil {
			return nil, err
		}
		if r.ErrorCode != 0 {
			text := ""
			if r.ErrorMessage != nil {
				text = *r.ErrorMessage
			}
			return nil, fmt.Errorf("the other node refuses the login of user %s: %w: %s", a.User, code.Error(r.ErrorCode), text)
		}
		return r.AuthBytes, nil
	}
	if a.Mechanism == Plain {
		_, err := send([]byte("\x00" + a.User + "\x00" + a.Password))
		return err
	}
	if a.Mechanism == GSSAPI {
		c, token, err := a.tickets.Begin(ctx, host)
		for last := false; err == nil; token, last, err = c.Next(token) {
			if token, err = send(token); errors.Is(err, code.SaslAuthenticationFailed) {
				a.tickets.Forget(ctx)
			}
			if last || err != nil {
				return err
			}
		}
		return err
	}
	family, ok := scram.Parse(a.Mechanism)
	if !ok {
		return fmt.Errorf("nodes cannot log in with the mechanism %s", a.Mechanism)
	}
	c := &scramClient{family: family, name: a.User, password: a.Password, nonce: rand.Text()}
	for token := c.first(); token != nil; {
		reply, err := send(token)
		if err == nil {
			token, err = c.next(reply)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// exchange sends a request and reads its response.
func exchange(nc net.Conn, q wire.Message, version int16, a wire.Message) error {
	client := "klamm-node"
	h := wire.RequestHeader{RequestApiKey: q.Key(), RequestApiVersion: version, CorrelationId: 1, ClientId: &client}
	b := q.Append(h.Append(make([]byte, 4, 512), wire.RequestHeaderVersion(q.Key(), version)), version)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	if _, err := nc.Write(b); err != nil {
		return err
	}
	var size [4]byte
	if _, err := io.ReadFull(nc, size[:]); err != nil {
		if err == io.EOF {
			return errors.New("the other node closed the connection during the login; its listener may use another security protocol")
		}
		return err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > mostReply {
		return fmt.Errorf("the response to a login has %d bytes; the other node may use another security protocol", n)
	}
	b = make([]byte, n)
	if _, err := io.ReadFull(nc, b); err != nil {
		return err
	}
	r, d := new(wire.ResponseHeader), wire.NewDecoder(b)
	r.Decode(&d, wire.ResponseHeaderVersion(q.Key(), version))
	a.Decode(&d, version)
	return d.Err()
}
