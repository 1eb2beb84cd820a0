// Package growth has what brokers, the controller and clients share about a topic that gets more partitions and keeps the
// order of its keys. internal/broker/grow describes the steps.
package growth

import (
	"fmt"
	"time"
)

// Action is the value of the field tagged.Growth in a CreatePartitions request.
type Action string

// The actions.
const (
	// KeepOrder adds partitions, and holds back their readers if the new number is a multiple of the old one. It also
	// grows the topic's delay topics.
	KeepOrder Action = "keep-order"
	// Open adds nothing, and opens the held partitions at once.
	Open Action = "open"
)

// RefreshTime is how often the clients for Java, librdkafka and franz-go fetch metadata by default.
const RefreshTime = 5 * time.Minute

// KeepsOrder reports whether each new partition takes its keys from one old partition, and no other key moves.
func KeepsOrder(from, to int) bool { return from > 0 && to > from && to%from == 0 }

// Query is the value of tagged.Growth in a Metadata request. The response has a list of Status.
type Query struct {
	// Topics are those to describe if they have held partitions. Empty means all.
	Topics []string `json:"topics,omitempty"`
}

// Status says what the held partitions of a topic wait for. A name that the client may not see is empty.
type Status struct {
	Topic string `json:"topic"`
	// From and To are the old and the new number of partitions.
	From int32 `json:"from"`
	To   int32 `json:"to"`
	// Began is when the partitions were added.
	Began time.Time `json:"began"`
	// Held are the partitions that show no record yet.
	Held []int32 `json:"held"`
	// Line has the offset that groups must reach in each old partition. It is empty while producers are awaited.
	Line []int64 `json:"line"`

	Producers []Producer `json:"producers"`
	Groups    []Group    `json:"groups"`
	// Unknown says why the lists may be incomplete, or is empty. No partition opens meanwhile.
	Unknown string `json:"unknown,omitempty"`
}

// Producer is a connection that may still write a key to the partition that the key had before.
type Producer struct {
	ClientID string `json:"client_id"`
	Address  string `json:"address"`
	Broker   int32  `json:"broker"`
	// Informed says that it knows the new partitions, and may have batches left from before.
	Informed bool `json:"informed"`
}

// Group is a group that has not passed the line.
type Group struct {
	Name    string `json:"name"`
	Members int    `json:"members"`
	// Partitions are the old partitions in which it is behind, and Records is by how many offsets in all of them.
	Partitions []int32 `json:"partitions"`
	Records    int64   `json:"records"`
	// Uncommitted says that it has no offset in one of them.
	Uncommitted bool `json:"uncommitted,omitempty"`
	// Transaction says that an open transaction keeps it from the line.
	Transaction bool `json:"transaction,omitempty"`
	// Cycle says that it has stopped while held partitions have records for it. It seems to need those first.
	Cycle bool `json:"cycle,omitempty"`
}

// String says who the producer is, and why it is awaited.
func (p Producer) String() string {
	name := "a producer"
	if p.Address != "" {
		name = fmt.Sprintf("producer %q at %s", p.ClientID, p.Address)
	}

	if p.Informed {
		return name + ", which may still have batches for the old partitions"
	}
	return name + ", which has not shown that it knows the new partitions"
}

// String says which group it is, and why it is awaited.
func (g Group) String() string {
	name := "a group"
	if g.Name != "" {
		name = "group " + g.Name
	}

	switch {
	case g.Cycle && g.Transaction:
		return name + ", which waits for an open transaction that also spans the new partitions"
	case g.Cycle:
		return name + ", which has stopped, and seems to need the new partitions before it commits in the old ones"
	case g.Transaction:
		return name + ", which waits for an open transaction"
	case g.Members == 0:
		return fmt.Sprintf("%s, which has no members and a lag of %d before the line", name, g.Records)
	case g.Uncommitted:
		return name + ", which has not committed an offset in every old partition"
	}
	return fmt.Sprintf("%s, which has a lag of %d before the line", name, g.Records)
}

// Awaited returns a phrase for everything that the partitions wait for, the most urgent first. It is never empty.
func (s Status) Awaited() (all []string) {
	if s.Unknown != "" {
		all = append(all, "the cluster, because "+s.Unknown)
	}
	for _, p := range s.Producers {
		all = append(all, p.String())
	}
	for _, g := range s.Groups {
		all = append(all, g.String())
	}

	if len(all) == 0 {
		return []string{"the brokers, which are about to open them"}
	}
	return all
}
