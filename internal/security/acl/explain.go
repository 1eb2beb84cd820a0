package acl

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// Action is what somebody wants to do.
type Action struct {
	Principal auth.Principal
	From      netip.Addr // the zero value for an unknown address, to which only entries for all hosts apply
	Operation auth.Operation
	Resource  auth.ResourceType
	Name      string
}

// Reason says what decided about an action.
type Reason int

// The reasons, from the strongest to the weakest.
const (
	SuperUser Reason = iota // the principal is one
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
	if slices.Contains(o.Super, a.Principal) {
		return Verdict{Allowed: true, Reason: SuperUser}
	}
	v := Verdict{Allowed: o.Open, Reason: NoEntries}
	for e := range entries {
		if auth.ResourceType(e.ResourceType) != a.Resource || !metadata.AppliesTo(e, a.Name) {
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

// matches reports whether an entry that applies to the resource is about the principal, the address and the operation.
func matches(e *wire.AccessControlEntryRecord, a *Action) bool {
	if who := principalOf(e); who != a.Principal && who != everybody {
		return false
	}
	if r, ok := rangeOf(e.Host); e.Host != anyHost && !(ok && r.Contains(a.From)) {
		return false
	}
	m := maskOf(auth.Operation(e.Operation), e.PermissionType)
	return (m.allow|m.deny)&(1<<a.Operation) != 0
}
