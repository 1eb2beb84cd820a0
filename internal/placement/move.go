package placement

import "slices"

// Goal is what a move is for.
type Goal string

// The goals in their order. The last four are pursued together, and share the last place.
const (
	Rebuild  Goal = "rebuild"
	Drain    Goal = "drain"
	Racks    Goal = "racks"
	Disks    Goal = "disks"
	Bytes    Goal = "bytes"
	Traffic  Goal = "traffic"
	Replicas Goal = "replicas"
	Leaders  Goal = "leaders"
)

// Goals returns all goals in their order.
func Goals() []Goal { return []Goal{Rebuild, Drain, Racks, Disks, Bytes, Traffic, Replicas, Leaders} }

// Move is a partition that gets other replicas, or the same ones in another order.
type Move struct {
	Topic    string
	ID       int32
	From, To []int32
	Bytes    int64  // of one replica
	Goal     Goal   // empty if the caller asked for this very move
	Reason   string // for people; empty if Goal is
	// Wanted is how many replicas the partition gets back later, if the move drops one only for lack of brokers.
	// Otherwise it is 0.
	Wanted int
}

// Adding returns the brokers to which the partition has to be copied.
func (m Move) Adding() []int32 { return without(m.To, m.From) }

// Removing returns the brokers that lose the partition.
func (m Move) Removing() []int32 { return without(m.From, m.To) }

// Copied returns how many bytes the move copies between brokers.
func (m Move) Copied() int64 { return int64(len(m.Adding())) * m.Bytes }

// DirMove is a replica that leaves a full directory for another one of its broker.
type DirMove struct {
	Topic  string
	ID     int32
	Broker int32
	Dir    int // where it goes, as an index into Broker.Dirs
	Reason string
}

// Cancellation is a running move that should be canceled.
type Cancellation struct {
	Topic  string
	ID     int32
	Reason string
}

// without returns the elements of a that b lacks.
func without(a, b []int32) (rest []int32) {
	for _, id := range a {
		if !slices.Contains(b, id) {
			rest = append(rest, id)
		}
	}
	return rest
}
