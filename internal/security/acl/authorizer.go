// Package acl decides what clients may do by the access control lists in the cluster's metadata, as Kafka's
// StandardAuthorizer does (KIP-11, KIP-290, KIP-801). [Authorizer] answers for a broker, from an immutable index.
// [Explain] answers the same for people, with the reason.
//
// The rules: super users may do everything. Otherwise one entry that denies wins over all that allow. If none matches,
// the answer is no, unless no entry at all applies to the resource and everyone may use such resources. The entries
// of a subject's groups count like its own.
package acl

import (
	"net"
	"net/netip"
	"sync/atomic"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/auth"
)

// StandardAuthorizer is the value of authorizer.class.name that turns the lists on.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// KeyOpen is the key that opens resources without entries to everyone.
const KeyOpen = "allow.everyone.if.no.acl.found"

// Options are the settings of an Authorizer.
type Options struct {
	// Super are the principals that may do everything.
	Super []auth.Principal
	// Open lets everyone use a resource to which no entry applies.
	Open bool
}

// Authorizer implements auth.Authorizer and feed.Observer. Until it has observed an image, there are no entries.
type Authorizer struct {
	options Options
	index   atomic.Pointer[index]
}

// New returns an Authorizer without entries.
func New(o Options) *Authorizer {
	a := &Authorizer{options: o}
	a.index.Store(newIndex())
	return a
}

// Observe implements feed.Observer.
func (a *Authorizer) Observe(d *metadata.Delta, image *metadata.Image) {
	if len(d.ACLs) > 0 {
		a.index.Store(a.index.Load().change(d.ACLs, image))
	}
}

// Enabled implements auth.Authorizer.
func (*Authorizer) Enabled() bool { return true }

// Changes implements auth.Authorizer.
func (a *Authorizer) Changes() int64 { return a.index.Load().changes }

// Allowed implements auth.Authorizer.
func (a *Authorizer) Allowed(who auth.Subject, from net.Addr, op auth.Operation, resource auth.ResourceType, name string) bool {
	return who.IsAmong(a.options.Super) || a.index.Load().allowed(who, AddressOf(from), op, resource, name, a.options.Open)
}

// AllowedSomewhere implements auth.Authorizer.
func (a *Authorizer) AllowedSomewhere(who auth.Subject, from net.Addr, op auth.Operation, resource auth.ResourceType) bool {
	return who.IsAmong(a.options.Super) || a.index.Load().allowedSomewhere(who, AddressOf(from), op, resource, a.options.Open)
}

// AddressOf returns the IP address of a client, or the zero value for a connection inside the process, to which only
// entries for all hosts apply.
func AddressOf(a net.Addr) netip.Addr {
	if t, ok := a.(*net.TCPAddr); ok {
		ip, _ := netip.AddrFromSlice(t.IP)
		return ip.Unmap()
	}
	return netip.Addr{}
}

// ConfigKeys returns the keys of the authorizer. super.users is also about nodes, and belongs to package auth.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: KeyOpen, Scope: config.Broker, Kind: config.Boolean, Default: "false",
			Doc: "Whether everyone may use a resource to which no ACL applies. Then the first ACL for a resource takes it away from everybody else."},
	}
}
