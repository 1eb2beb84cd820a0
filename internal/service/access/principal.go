package access

import (
	"context"
	"net/http"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/security/auth"
)

// UnknownBearer stands for the owner of a token if no broker says who that is. Apache Kafka never does.
const UnknownBearer = "(bearer token)"

// Identify sets the principal and the person of a caller in the audit log. A nil Caller has neither. For a token it asks a
// broker, even if ctx has ended: hanging up must not hide who has made a change.
func (c *Caller) Identify(ctx context.Context, who *audit.Caller) {
	switch {
	case c == nil:
	case c.Name != "":
		who.Principal = "User:" + c.Name
	default:
		bearer := c.bearer(ctx)
		who.Principal = bearer.Principal
		who.Person = bearer.Person
	}
}

// Principal returns the caller as ACLs name it, or "" for a nil Caller.
func (c *Caller) Principal(ctx context.Context) string {
	var who audit.Caller
	c.Identify(ctx, &who)
	return who.Principal
}

// Audited returns who makes a request, for the audit log.
func (c *Caller) Audited(r *http.Request) audit.Caller {
	who := audit.CallerOf(r)
	c.Identify(r.Context(), &who)
	return who
}

// bearer returns whose the caller's token is.
func (c *Caller) bearer(ctx context.Context) auth.Identity {
	if known := c.identity.Load(); known != nil {
		return *known
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loginTimeout)
	defer cancel()

	cl, err := c.Client.Connect(ctx)
	if err != nil {
		return auth.Identity{Principal: UnknownBearer}
	}
	defer cl.Close()

	who, err := acls.Identify(ctx, cl)
	if err != nil || who.Principal == "" {
		return auth.Identity{Principal: UnknownBearer}
	}

	c.identity.Store(&who)
	return who
}
