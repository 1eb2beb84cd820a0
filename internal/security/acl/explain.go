package acl

import (
	"iter"
	"net/netip"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Action is what somebody wants to do.
type Action struct {
	Subject   auth.Subject
	From      netip.Addr // the zero value for an unknown address, to which only entries for all hosts apply
	Operation auth.Operation
	Resource  auth.ResourceType
	Name      string
}

// Concerns reports whether an entry applies to the action's resource.
func (a *Action) Concerns(e *Entry) bool {
	return auth.ResourceType(e.ResourceType) == a.Resource && metadata.AppliesTo(e, a.Name)
}

// Reason says what decided about an action.
type Reason int

// The reasons, from the strongest to the weakest.
const (
	SuperUser Reason = iota // the principal or one of its groups is one
	ByEntry                 // an entry decides
	NoMatch                 // entries apply to the resource, and none of them matches
	NoEntries               // no entry applies to the resource
)

// Verdict is the answer to an action with its reason.
type Verdict struct {
	Allowed bool
	Reason  Reason
	Entry   *wire.AccessControlEntryRecord // with ByEntry: the one that decides
}

// Explain decides on an action as an Authorizer with the same entries does, and says why. It looks at all entries.
func Explain(entries iter.Seq[*wire.AccessControlEntryRecord], o Options, a Action) Verdict {
	if a.Subject.IsAmong(o.Super) {
		return Verdict{Allowed: true, Reason: SuperUser}
	}
	v := Verdict{Allowed: o.Open, Reason: NoEntries}
	for e := range entries {
		if !a.Concerns(e) {
			continue
		}
		if v.Reason == NoEntries {
			v = Verdict{Reason: NoMatch}
		}
		if !matches(e, &a) {
			continue
		}
		if e.PermissionType != metadata.Allow {
			return Verdict{Reason: ByEntry, Entry: e}
		}
		if v.Entry == nil {
			v = Verdict{Allowed: true, Reason: ByEntry, Entry: e}
		}
	}
	return v
}

// Names reports whether an entry is about a subject: about its principal, one of its groups, or everybody.
func Names(e *Entry, who auth.Subject) bool {
	p := principalOf(e)
	return who.Is(p) || p == everybody || p == anyGroup && who.HasGroup()
}

// matches reports whether an entry that applies to the resource is about the principal, the address and the operation.
func matches(e *wire.AccessControlEntryRecord, a *Action) bool {
	if !Names(e, a.Subject) {
		return false
	}
	if r, ok := rangeOf(e.Host); e.Host != anyHost && !(ok && r.Contains(a.From)) {
		return false
	}
	m := maskOf(auth.Operation(e.Operation), e.PermissionType)
	return (m.allow|m.deny)&(1<<a.Operation) != 0
}
