// Package rpc has the types that the server, which handles connections, and the
// APIs, which handle requests, exchange: a call with its connection and principal,
// and its reply as bytes and file ranges.
package rpc

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
)

// Conn describes a connection to the APIs. All fields except Client, Attach,
// Scratch, Node and Needed are set before the first call.
type Conn struct {
	ID        uint64
	Listener  string // name of the listener that accepted it
	Local     net.Addr
	Remote    net.Addr
	Principal auth.Principal
	// Clock is the machine's wall clock.
	Clock wall.Clock
	// Login is how the client has logged in with SASL; nil if it has not.
	Login *sasl.Exchange
	// Client is the library's name and version, once ApiVersions v3 or later has sent them.
	Client ClientSoftware
	// Attach is state that the APIs attach to the connection. Its calls are handled one at a time, but
	// Parked.Finish runs concurrently with them. If Attach is an io.Closer, it is closed when the
	// connection has ended, after the last handler and the last Finish or Drop.
	Attach any
	// Scratch is working memory that handlers can keep for the next call. It is nil at first, and moves
	// between connections, so that idle ones hold none. Only handlers may use it, not Parked.
	Scratch any
	// Woken are those whose wait the current calls have ended, by appending records for example. Handlers add
	// them, and the server wakes them once it has sent the replies.
	Woken []Waker
	// Node is set once a request has shown that another node of the cluster calls. The server does not let clients
	// starve it.
	Node atomic.Bool
	// Needed reports whether the client would lose work if the connection were closed for being idle. It may be nil.
	Needed atomic.Pointer[func() bool]
	// Did counts what the connection does.
	Did Activity

	host string
}

// Subject returns the principal with its groups, which can change whenever the client authenticates again.
func (c *Conn) Subject() auth.Subject {
	who := auth.Subject{Principal: c.Principal}
	if c.Login != nil {
		who.Groups = c.Login.Groups()
	}

	return who
}

// Host returns the client's address as Java writes it, such as "/192.0.2.1". Only handlers may call it.
func (c *Conn) Host() string {
	if c.host == "" {
		c.host = "/"
		if t, ok := c.Remote.(*net.TCPAddr); ok {
			c.host += t.IP.String()
		}
	}
	return c.host
}

// ClientSoftware names a client library (KIP-511).
type ClientSoftware struct{ Name, Version string }

// Call is a request. Header, Body and everything decoded from them alias the
// connection's read buffer and are valid until the handler returns. Copy what a
// parked reply needs later.
type Call struct {
	Conn    *Conn
	Header  wire.Header
	Body    []byte
	Arrived time.Time
}

// Wall returns Arrived by the machine's wall clock, for timestamps and the expiry of credentials.
func (c *Call) Wall() time.Time { return c.Conn.Clock.At(c.Arrived) }

// Handler handles calls of one API. It appends the response body to r.Buf or parks
// the reply. It may only wait if its API is marked Blocks.
type Handler func(ctx context.Context, c *Call, r *Reply)

// RunHandler handles consecutive calls of one API on one connection together.
// replies[i] belongs to calls[i].
type RunHandler func(ctx context.Context, calls []Call, replies []*Reply)

// API is an API that the broker serves.
type API struct {
	Key      int16
	Name     string
	Min, Max int16 // versions served and advertised
	// Blocks means that the handler may wait for the disk, the controller or another
	// broker. Earlier replies are sent first.
	Blocks bool
	// LongPoll means that replies are parked because the client asked to wait. They do not count as slow
	// before their Deadline, or at all if they have none. Their Parked is an Ending.
	LongPoll bool
	// Fits means that replies stay within their Room. Other APIs with large replies have to wait while slow
	// clients take up the memory for replies.
	Fits bool
	// Handle handles one call; nil if Run is set.
	Handle Handler
	// Run handles consecutive calls together.
	Run RunHandler
}

// Table is the table of all APIs.
type Table interface {
	// Lookup returns the API with that key, or nil if the listener does not serve it.
	Lookup(listener string, key int16) *API
}
