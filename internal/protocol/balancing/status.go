// Package balancing has what the controller's balancer shares with clients: its keys, and its status.
package balancing

import "time"

// State says in one word what the balancer does.
type State string

// The states.
const (
	Off     State = "off"     // its feature level is 0, or it is paused
	Ready   State = "ready"   // nothing has to move now
	Moving  State = "moving"  // replicas are on their way
	Stalled State = "stalled" // a goal cannot be met without the operator
	Unknown State = "unknown" // the controller could not be asked
)

// Status is what the balancer saw and decided in its latest round.
type Status struct {
	State State `json:"state"`
	// Reason says why the state is Off, Stalled or Unknown, and what to do about it.
	Reason string `json:"reason,omitempty"`
	// Paused says that the state is Off only because of [KeyEnable].
	Paused bool `json:"paused,omitempty"`

	Controller int32     `json:"controller"`
	PlannedAt  time.Time `json:"planned_at,omitzero"`

	Nodes []Node  `json:"nodes"`
	Moves []Move  `json:"moves"` // the balancer's own
	Unmet []Unmet `json:"unmet"`

	// Shortage is nil unless partitions have fewer replicas than they should, although the cluster has the nodes for more.
	Shortage *Shortage `json:"shortage,omitempty"`
}

// Shortage describes the partitions that lack replicas.
type Shortage struct {
	Partitions int `json:"partitions"`
	// First names a few of them, as topic/partition.
	First []string `json:"first"`
	// Fragile counts those with several replicas that refuse writes with acks=all as soon as one fails.
	Fragile int `json:"fragile"`
	// Placeable says that a node takes some of the replicas. Otherwise all that could are down, cordoned or drained.
	Placeable bool `json:"placeable"`
}

// Node is a broker with its loads. They count what it holds now, with the replicas that are still being copied.
type Node struct {
	ID   int32  `json:"id"`
	Rack string `json:"rack,omitempty"`

	Draining bool `json:"draining,omitempty"`
	Cordoned bool `json:"cordoned,omitempty"`
	Down     bool `json:"down,omitempty"`
	// RebuildAt is when the replicas of a node that is down are rebuilt elsewhere; zero for never.
	RebuildAt time.Time `json:"rebuild_at,omitzero"`
	// Stranded counts the ones that cannot be rebuilt as the cluster is now, and StrandedReason says why.
	Stranded       int    `json:"stranded_replicas,omitempty"`
	StrandedReason string `json:"stranded_reason,omitempty"`
	// Stale says that it has not reported recently, so its bytes and rates may be old or missing.
	Stale bool `json:"stale,omitempty"`

	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	Bytes    int64 `json:"bytes"`
	// DiskLoad is the used part of its fullest disk, from 0 to 1.
	DiskLoad float64 `json:"disk_load"`
	// BytesIn and BytesOut are for a second. They include replication.
	BytesIn  int64 `json:"bytes_in_per_second"`
	BytesOut int64 `json:"bytes_out_per_second"`
}

// Move is a partition that the balancer is moving.
type Move struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Adding    []int32 `json:"adding"`
	Removing  []int32 `json:"removing"`

	// Goal and Reason are empty if an earlier controller started the move.
	Goal   string    `json:"goal,omitempty"`
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since"`

	Bytes  int64 `json:"bytes"`  // to copy in all
	Copied int64 `json:"copied"` // as of the latest reports
}

// Unmet is a goal that is not met, and that no running move will meet.
type Unmet struct {
	Goal   string `json:"goal"`
	Reason string `json:"reason"`
	// Waiting says that the balancer holds back on purpose, and continues by itself.
	Waiting bool `json:"waiting,omitempty"`
	// Stall says that replicas are at risk, or that the operator's request cannot be carried out. It makes the state Stalled.
	// A load that stays uneven is no stall.
	Stall bool `json:"stall,omitempty"`
}
