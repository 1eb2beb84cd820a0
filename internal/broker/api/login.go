package api

import (
	"context"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// The server handles logins before any other request. So these two are about clients that authenticate again, or have nothing to log
// in to.

// saslHandshake begins to authenticate a client again (KIP-368).
func saslHandshake(c *rpc.Call, q *wire.SaslHandshakeRequest, r *rpc.Reply) wire.Message {
	if c.Conn.Login == nil {
		a := wire.NewSaslHandshakeResponse()
		a.ErrorCode = int16(code.IllegalSaslState)
		return a
	}
	a := c.Conn.Login.Handshake(q, c.Wall())
	endFailed(c, r)
	return a
}

// saslAuthenticate takes a token of a client that authenticates again.
func saslAuthenticate(ctx context.Context, c *rpc.Call, q *wire.SaslAuthenticateRequest, r *rpc.Reply) wire.Message {
	if c.Conn.Login == nil {
		a := wire.NewSaslAuthenticateResponse()
		text := "this listener has no logins; set security.protocol=PLAINTEXT or SSL in the client"
		a.ErrorCode, a.ErrorMessage = int16(code.IllegalSaslState), &text
		return a
	}
	a := c.Conn.Login.Authenticate(q, c.Wall())
	if endFailed(c, r); r.Close { // or a user could guess the passwords of others in no time
		c.Conn.Login.HoldBack(ctx)
	}
	if a == nil {
		r.Silent = true
		return nil
	}
	return a
}

// endFailed closes the connection of a client that could not authenticate again, once it has the response.
func endFailed(c *rpc.Call, r *rpc.Reply) {
	if err := c.Conn.Login.Failed(); err != nil {
		r.Close, r.Reason = true, "the client could not authenticate again: "+err.Error()
	}
}
