package team

// Status is what a broker knows about teams. A team that may not describe the cluster gets only its own entry in Teams.
type Status struct {
	Teams []Description `json:"teams"`
	// Cluster is nil for a team that asks about itself.
	Cluster *Cluster `json:"cluster,omitempty"`
}

// Cluster says whether a cluster can have teams, and how they log in.
type Cluster struct {
	// Level is the level of the feature.
	Level int16 `json:"level"`
	// Brokers is how many brokers are registered.
	Brokers int `json:"brokers"`
	// Authorizer says that ACLs are enforced, and Open that resources without ACLs are open to everybody.
	Authorizer bool `json:"authorizer"`
	Open       bool `json:"open"`
	// Groups says that the broker reads groups from tokens.
	Groups bool `json:"groups"`
	// SuperUsers are the principals that ACLs do not apply to.
	SuperUsers []string `json:"super_users"`
	// Listeners are the listeners that accept SCRAM, with the best one for clients first.
	Listeners []Listener `json:"listeners"`
}

// Listener is where a team's clients can log in.
type Listener struct {
	Name      string   `json:"name"`
	TLS       bool     `json:"tls"`
	Mechanism string   `json:"mechanism"`
	Brokers   []string `json:"brokers"` // host:port
}

// Description is a team with its limits and what it uses.
type Description struct {
	Name   string `json:"team"`
	Prefix string `json:"prefix"`
	Limits Limits `json:"limits"`
	Usage  Usage  `json:"usage"`
	// Groups are the groups whose members belong to the team, sorted.
	Groups []string `json:"groups,omitempty"`
	// Breaches describe topics that break the longest retention or the lowest replication factor, because they are older than
	// the limit. The list has the first few, and BreachCount counts all.
	Breaches    []string `json:"breaches"`
	BreachCount int      `json:"breach_count"`
}

// Usage is what a team uses. The rates and the storage are nil while the controller does not know them.
type Usage struct {
	Produce    *int64 `json:"produce_byte_rate"`
	Consume    *int64 `json:"consume_byte_rate"`
	Storage    *int64 `json:"storage_bytes"`
	Partitions int64  `json:"partitions"`
	Topics     int64  `json:"topics"`
}
