package metadata

import (
	"cmp"
	"strings"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// The pattern types of access control entries and of filters for them (KIP-290).
const (
	AnyPattern      int8 = 1 // in filters: every type
	MatchingPattern int8 = 2 // in filters: what applies to a resource of that name
	LiteralPattern  int8 = 3 // a name, or AnyName
	PrefixedPattern int8 = 4 // the beginning of names
)

// The permission types of access control entries and of filters for them.
const (
	AnyPermission int8 = 1 // in filters: both
	Deny          int8 = 2
	Allow         int8 = 3
)

// AnyName is the name in a literal entry that applies to all resources of a type.
const AnyName = "*"

// anyCode is the resource type and the operation with which a filter finds all.
const anyCode int8 = 1

// Selects reports whether a filter finds an access control entry, as AclBindingFilter does in Kafka. Hosts are compared as
// they are written.
func Selects(f *wire.DeleteAclsRequestDeleteAclsFilter, a *wire.AccessControlEntryRecord) bool {
	given := func(wanted *string, is string) bool { return wanted == nil || *wanted == is }
	return (f.ResourceTypeFilter == anyCode || f.ResourceTypeFilter == a.ResourceType) && selectsName(f, a) &&
		given(f.PrincipalFilter, a.Principal) && given(f.HostFilter, a.Host) &&
		(f.Operation == anyCode || f.Operation == a.Operation) && (f.PermissionType == AnyPermission || f.PermissionType == a.PermissionType)
}

// selectsName reports whether a filter finds the name of an entry.
func selectsName(f *wire.DeleteAclsRequestDeleteAclsFilter, a *wire.AccessControlEntryRecord) bool {
	switch {
	case f.PatternTypeFilter == MatchingPattern:
		return f.ResourceNameFilter == nil || AppliesTo(a, *f.ResourceNameFilter)
	case f.PatternTypeFilter != AnyPattern && f.PatternTypeFilter != a.PatternType:
		return false
	}
	return f.ResourceNameFilter == nil || *f.ResourceNameFilter == a.ResourceName
}

// AppliesTo reports whether an access control entry applies to the resource of that name, if it is of the entry's type.
func AppliesTo(a *wire.AccessControlEntryRecord, name string) bool {
	if a.PatternType == PrefixedPattern {
		return strings.HasPrefix(name, a.ResourceName)
	}
	return a.ResourceName == name || a.ResourceName == AnyName
}

// compareACLs returns the ids of the access control entries that two images do not share.
func compareACLs(before, after *Image) (ids []wire.UUID) {
	for a := range after.ACLs() {
		if old := before.ACL(a.Id); old == nil || CompareACLs(a, old) != 0 {
			ids = append(ids, a.Id)
		}
	}
	for a := range before.ACLs() {
		if after.ACL(a.Id) == nil {
			ids = append(ids, a.Id)
		}
	}
	return ids
}

// CompareACLs orders access control entries by resource, then by principal and what they say.
func CompareACLs(a, b *wire.AccessControlEntryRecord) int {
	return cmp.Or(cmp.Compare(a.ResourceType, b.ResourceType), strings.Compare(a.ResourceName, b.ResourceName), cmp.Compare(a.PatternType, b.PatternType),
		strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.PermissionType, b.PermissionType))
}
