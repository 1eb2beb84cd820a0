package auth

import "net/netip"

// IdentityTag is a tagged field of Metadata. A request that has it gets the caller's Identity in it, as JSON.
const IdentityTag = 0x6b69

// Identity is who a client is to a broker.
type Identity struct {
	// Principal is as ACLs name it, such as User:alice.
	Principal string `json:"principal"`
	// Address is where the client connects from, or zero if that is unknown.
	Address netip.Addr `json:"address,omitzero"`
	// Groups are those that its token names.
	Groups []string `json:"groups,omitempty"`
	// Teams are the names of its teams. One whose user it is comes first.
	Teams []string `json:"teams,omitempty"`
}
