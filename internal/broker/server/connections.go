package server

import (
	"net"
	"time"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/security/auth"
)

// Connection describes one connection at one moment.
type Connection struct {
	// ID is the connection's number, unique within the server.
	ID       uint64
	Listener string
	Remote   net.Addr
	// Principal is the user it is authenticated as.
	Principal auth.Principal
	// ClientID comes from the last request, and Software from ApiVersions; both are empty before.
	ClientID string
	Software rpc.ClientSoftware
	// Since is when it was accepted.
	Since time.Time
	// Did counts what the connection does. It may be read while the connection is in use.
	Did *rpc.Activity
}

// Connections calls visit for every connection, in no particular order and without holding a lock. visit must not
// keep its argument.
func (s *Server) Connections(visit func(c *Connection)) {
	var told Connection
	s.each(func(c *conn) {
		told = Connection{ID: c.ID, Listener: c.Listener, Remote: c.Remote, Principal: c.Principal, Since: c.since, Did: &c.Did}
		if who := c.who.Load(); who != nil {
			told.ClientID, told.Software = who.client, who.software
		}
		visit(&told)
	})
}
