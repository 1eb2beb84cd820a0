package auth

import (
	"slices"
	"strings"
)

// GroupType is the type of a principal that stands for the members of a group, as in Group:ops. Such a group comes from
// a claim of an OAuth token, and has nothing to do with consumer groups.
const GroupType = "Group"

// GroupPrincipal returns the principal of a group.
func GroupPrincipal(name string) Principal { return Principal{Type: GroupType, Name: name} }

// Subject is whom an authorizer decides about: a principal, and the groups that it belongs to.
type Subject struct {
	Principal
	// Groups are names without the type. The slice is shared, and never changes.
	Groups []string
}

// ParseSubject returns the subject for a principal such as User:alice. That of a group stands for any of its members.
func ParseSubject(principal string, groups ...string) Subject {
	kind, name, _ := strings.Cut(principal, ":")
	return Subject{Principal: Principal{Type: kind, Name: name}, Groups: groups}
}

// Is reports whether p is the subject's own principal, or one of its groups.
func (s Subject) Is(p Principal) bool {
	return p == s.Principal || p.Type == GroupType && slices.Contains(s.Groups, p.Name)
}

// HasGroup reports whether the subject belongs to any group, or is one.
func (s Subject) HasGroup() bool { return len(s.Groups) > 0 || s.Type == GroupType }

// IsAmong reports whether a list has the subject's principal, or one of its groups.
func (s Subject) IsAmong(list []Principal) bool { return slices.ContainsFunc(list, s.Is) }
