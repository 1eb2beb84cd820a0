package acls

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Rule is a number of entries as people write them.
type Rule struct {
	// Principal is a user's name, or a type and a name such as Group:ops.
	Principal string `json:"principal"`
	// Operations are names such as read.
	Operations []string `json:"operations"`
	// Resources are what ParseResource reads.
	Resources []string `json:"resources"`
	// Host is an address or a range. Empty means all hosts.
	Host string `json:"host"`
	Deny bool   `json:"deny"`
}

// Entries returns an entry for each operation and resource.
func (r Rule) Entries() (entries []acl.Entry, err error) {
	permission := acl.Allow
	if r.Deny {
		permission = acl.Deny
	}
	for _, name := range r.Resources {
		e, err := ParseResource(name)
		if err != nil {
			return nil, err
		}
		e.Principal, e.Host, e.PermissionType = ParsePrincipal(r.Principal), cmp.Or(r.Host, "*"), permission
		valid := auth.OperationsOf(auth.ResourceType(e.ResourceType))
		for _, op := range r.Operations {
			if e.Operation, err = ParseOperation(op); err != nil {
				return nil, err
			}
			if e.Operation != int8(auth.All) && !slices.Contains(valid, auth.Operation(e.Operation)) {
				return nil, fmt.Errorf("%s has no operation %s; use %s or all", name, op, strings.Join(NamesOf(valid), ", "))
			}
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// Operations returns the names of the operations that each kind of resource has, by the kind's name in ParseResource.
func Operations() map[string][]string {
	all := map[string][]string{}
	for t := auth.Topic; t <= auth.UserResource; t++ {
		all[t.String()] = NamesOf(auth.OperationsOf(t))
	}
	return all
}

// CheckHost refuses a host that brokers do not understand. They accept it, as Kafka does, but then the ACL never applies.
func CheckHost(host string) error {
	_, noAddress := netip.ParseAddr(host)
	_, noRange := netip.ParsePrefix(host)
	if host == "" || host == "*" || noAddress == nil || noRange == nil {
		return nil
	}
	return fmt.Errorf("%s: write an IP address or a range, such as 10.1.0.0/16; brokers do not look up names", host)
}

// Select returns a filter for the entries of a principal that apply to a resource. Either may be nil for all.
func Select(principal, resource *string) (Filter, error) {
	f := Any()
	if principal != nil {
		f.Principal = new(ParsePrincipal(*principal))
	}
	if resource != nil {
		e, err := ParseResource(*resource)
		if err != nil {
			return f, err
		}
		f.ResourceType, f.ResourceName, f.ResourcePatternType = Exactly(e).ResourceType, &e.ResourceName, Matching
	}
	return f, nil
}
