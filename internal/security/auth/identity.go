package auth

import "net/netip"

// MaxRights is how many rights one request can ask about.
const MaxRights = 32

// Right is an operation on a resource.
type Right struct {
	Operation Operation    `json:"operation"`
	Resource  ResourceType `json:"resource"`
	// Name is empty for at least one resource of the type.
	Name string `json:"name"`
}

// Identity is who a client is to a broker.
type Identity struct {
	// Principal is as ACLs name it, such as User:alice.
	Principal string `json:"principal"`
	// Person is the name that its token has for the user, if that is not the principal's. It is only for display.
	Person string `json:"person,omitempty"`
	// Address is where the client connects from, or zero if that is unknown.
	Address netip.Addr `json:"address,omitzero"`
	// Groups are those that its token names.
	Groups []string `json:"groups,omitempty"`
	// Teams are the names of its teams. One whose user it is comes first.
	Teams []string `json:"teams,omitempty"`
	// Allowed says for each right in the request whether the client has it.
	Allowed []bool `json:"allowed,omitempty"`
}
