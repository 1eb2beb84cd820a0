package reassign

import "github.com/twmb/franz-go/pkg/kadm"

// The states of a partition.
const (
	StateOK        = "ok"
	StateOffline   = "offline"        // it has no leader
	StateOutOfSync = "out_of_sync"    // some replicas are not in sync
	StateElsewhere = "led_by_another" // the preferred leader is in sync and does not lead
)

// Partition is a partition with its leader and replicas.
type Partition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`   // -1 if there is none
	Replicas  []int32 `json:"replicas"` // the first is the preferred leader
	ISR       []int32 `json:"isr"`
	State     string  `json:"state"` // ok, offline, out_of_sync or led_by_another
}

// NewPartition returns a partition with its state.
func NewPartition(p kadm.PartitionDetail) Partition {
	r := Partition{p.Topic, p.Partition, p.Leader, p.Replicas, p.ISR, StateOK}
	switch {
	case p.Leader < 0:
		r.State = StateOffline
	case len(p.ISR) < len(p.Replicas):
		r.State = StateOutOfSync
	case p.Leader != p.Replicas[0]:
		r.State = StateElsewhere
	}
	return r
}
