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
	// Team is the name of its team, or empty.
	Team string `json:"team,omitempty"`
}
