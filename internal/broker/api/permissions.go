package api

import (
	"fmt"
	"log/slog"
	"math"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// permissions asks the authorizer about the callers of requests.
type permissions struct {
	authorizer auth.Authorizer
	nodes      auth.Nodes
	audit      *slog.Logger
	// reservesLogins says that there is no authorizer, but super.users is set.
	reservesLogins bool
}

// permissions returns what handlers check permissions with.
func (d *Deps) permissions() permissions {
	p := permissions{authorizer: d.Authorizer, nodes: d.Nodes, audit: d.Audit}
	p.reservesLogins = strings.TrimSpace(d.Static["super.users"]) != "" && !d.Authorizer.Enabled()
	if p.audit == nil {
		p.audit = slog.New(slog.DiscardHandler)
	}
	return p
}

// sees reports whether the caller may do op to a resource. A refusal only changes what the response has, so it is not noted.
func (p permissions) sees(c *rpc.Call, op auth.Operation, resource auth.ResourceType, name string) bool {
	return p.authorizer.Allowed(c.Conn.Subject(), c.Conn.Remote, op, resource, name)
}

// allowed is like sees, and notes in the audit log whom a request is refused.
func (p permissions) allowed(c *rpc.Call, op auth.Operation, resource auth.ResourceType, name string) bool {
	ok := p.sees(c, op, resource, name)
	if !ok {
		p.refused(c.Conn, c.Header.Key, op, resource, name)
	}
	return ok
}

// managesLogins reports whether the caller may set the passwords of others, and create or read their tokens, as far as that does
// not depend on ACLs. Each of these would let any user become a super user, and so a node. A client of a listener on which nodes
// do not authenticate counts as a node already.
func (p permissions) managesLogins(c *rpc.Call) bool {
	if !p.reservesLogins || c.Conn.Subject().IsAmong(p.nodes.Super) {
		return true
	}

	return !c.Conn.Principal.Authenticated() && p.nodes.Include(c.Conn.Listener, c.Conn.Principal)
}

// refused notes that somebody was not allowed to do op to a resource.
func (p permissions) refused(conn *rpc.Conn, api int16, op auth.Operation, resource auth.ResourceType, name string) {
	known, _ := wire.APIOf(api)
	audit.Log{Logger: p.audit}.Refusal(audit.Refusal{
		Caller:    audit.Caller{Principal: conn.Principal.String(), Person: conn.Login.Person(), Remote: fmt.Sprint(conn.Remote)},
		API:       known.Name,
		Operation: op,
		Resource:  resource,
		Name:      name,
	})
}

// isNode reports whether the caller is another node of the cluster, which may do ClusterAction. Nobody else may fetch as a
// replica, as a forged replica id moves the high watermark (CVE-2018-1288), or speak to the controller as a broker. The
// server learns it from the connection.
func (p permissions) isNode(c *rpc.Call) bool {
	is := p.nodes.Include(c.Conn.Listener, c.Conn.Principal) && p.sees(c, auth.ClusterAction, auth.Cluster, auth.ClusterName)
	if is && !c.Conn.Node.Load() {
		c.Conn.Node.Store(true)
	}
	return is
}

// notAsked is the bit field of authorized operations that were not asked for.
const notAsked = math.MinInt32

// operations returns the bit field of what the caller may do to a resource (KIP-430), or notAsked. It is 0 for callers
// who may not even describe the resource.
func (p permissions) operations(asked bool, c *rpc.Call, resource auth.ResourceType, name string) int32 {
	if !asked {
		return notAsked
	}
	if !p.sees(c, auth.Describe, resource, name) {
		return 0
	}
	return auth.AuthorizedOperations(p.authorizer, c.Conn.Subject(), c.Conn.Remote, resource, name)
}
