// Package role has the rights that people, applications and Klamm's services need, as named sets of ordinary ACLs. It is
// their only table: klamm init, the first start of a cluster, klamm acl grant, the services' errors and the manual use it.
//
// Brokers store no roles. Granting one creates its ACLs, which Kafka's tools then see like any others.
package role

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Role is a named set of rights.
type Role struct {
	Name string
	// Doc says what its holder does, as in "writes to topics".
	Doc string
	// Service says that it is for the service with the same name.
	Service bool
	// Grants are the rights that every holder gets.
	Grants []Grant
	// Targets are the kinds of resources that a grant of the role must choose from. It is nil if the role takes none.
	Targets []Target
	// Example has such resources.
	Example string
}

// Grant allows some operations on some resources.
type Grant struct {
	Operations []auth.Operation
	Resources  []Resource
	// Why says what the holder needs it for. It may be empty.
	Why string
}

// Target is a kind of resource that a role applies to, such as the topics that a producer writes.
type Target struct {
	// Kind comes before the colon, as in topic:orders.
	Kind string
	// Grants returns the rights for one name.
	Grants func(name string) []Grant
}

// Named returns a role, or an error that lists all names.
func Named(name string) (Role, error) {
	for _, r := range All() {
		if r.Name == strings.ToLower(strings.TrimSpace(name)) {
			return r, nil
		}
	}

	return Role{}, fmt.Errorf("%q is not a role; use %s", name, strings.Join(Names(), ", "))
}

// Names returns the names of all roles.
func Names() (names []string) {
	for _, r := range All() {
		names = append(names, r.Name)
	}
	return names
}

// Remedy tells an operator how to give a service all that it needs. user is the service's, or "" if that is unknown.
func Remedy(service, user string) string {
	return fmt.Sprintf("grant all that the service needs: klamm acl grant %s --role %s", cmp.Or(user, "USER"), service)
}

// Entries returns the ACLs that give a principal such as User:alice the role, from all hosts. targets are written like
// topic:orders or topic:orders-*.
func (r Role) Entries(principal string, targets ...string) ([]acl.Entry, error) {
	grants, err := r.grantsFor(targets)
	if err != nil {
		return nil, err
	}

	var entries []acl.Entry
	add := func(grants []Grant, permission int8) {
		for _, g := range grants {
			for _, e := range g.entries(principal, permission) {
				if !slices.ContainsFunc(entries, func(other acl.Entry) bool { return acl.Compare(e, other) == 0 }) {
					entries = append(entries, e)
				}
			}
		}
	}

	// Brokers may apply a part of the entries before the rest, so the denials come before what they restrict.
	add(r.denials(grants), acl.Deny)
	add(grants, acl.Allow)
	return entries, nil
}

// grantsFor returns the role's own grants, and those for some targets.
func (r Role) grantsFor(targets []string) ([]Grant, error) {
	switch {
	case r.Targets == nil && len(targets) > 0:
		return nil, fmt.Errorf("the role %s applies to the whole cluster; leave out %s", r.Name, strings.Join(targets, " "))
	case r.Targets != nil && len(targets) == 0:
		return nil, fmt.Errorf("the role %s needs resources, such as %s", r.Name, r.Example)
	}

	grants := slices.Clone(r.Grants)
	for _, text := range targets {
		kind, name, _ := strings.Cut(text, ":")
		kind = strings.TrimSpace(kind)
		name = strings.TrimSpace(name)

		i := slices.IndexFunc(r.Targets, func(t Target) bool { return t.Kind == kind })
		if i < 0 || name == "" {
			return nil, fmt.Errorf("the role %s does not apply to %q; name resources such as %s", r.Name, text, r.Example)
		}

		more := r.Targets[i].Grants(name)
		if err := r.checkNoState(more); err != nil {
			return nil, err
		}
		grants = append(grants, more...)
	}
	return grants, nil
}

func (g Grant) entries(principal string, permission int8) (entries []acl.Entry) {
	for _, resource := range g.Resources {
		name, pattern := resource.pattern()
		for _, operation := range g.Operations {
			entries = append(entries, acl.Entry{
				ResourceType:   int8(resource.Type),
				ResourceName:   name,
				PatternType:    pattern,
				Principal:      principal,
				Host:           "*",
				Operation:      int8(operation),
				PermissionType: permission,
			})
		}
	}
	return entries
}

func (g Grant) allows(operation auth.Operation) bool {
	return slices.Contains(g.Operations, operation) || slices.Contains(g.Operations, auth.All)
}
