package access

import (
	"context"
	"net/http"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/process/audit"
)

// UnknownBearer stands for the owner of a token if no broker says who that is. Apache Kafka never does.
const UnknownBearer = "(bearer token)"

// Principal returns the caller as ACLs name it, or "" for a nil Caller. For a token it asks a broker, even if ctx has ended:
// hanging up must not hide who has made a change.
func (c *Caller) Principal(ctx context.Context) string {
	if c == nil {
		return ""
	}
	if c.Name != "" {
		return "User:" + c.Name
	}
	if known := c.principal.Load(); known != nil {
		return *known
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTimeout)
	defer cancel()

	cl, err := c.Client.Connect(ctx)
	if err != nil {
		return UnknownBearer
	}
	defer cl.Close()

	who, err := acls.Identify(ctx, cl)
	if err != nil || who.Principal == "" {
		return UnknownBearer
	}

	c.principal.Store(&who.Principal)
	return who.Principal
}

// Audited returns who makes a request, for the audit log.
func (c *Caller) Audited(r *http.Request) audit.Caller {
	caller := audit.CallerOf(r)
	caller.Principal = c.Principal(r.Context())
	return caller
}
