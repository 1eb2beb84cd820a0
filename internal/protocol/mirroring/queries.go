package mirroring

import "fmt"

// MaxTargets limits the targets of one Query.
const MaxTargets = 500

// Query is a step of a failover. It travels as JSON in the field tagged.Standby of AlterPartitionReassignments, which needs
// alter on the cluster. It has exactly one of Inspect, Truncate and Incarnation.
type Query struct {
	// Mirror must be the KeyName of the targets' topics.
	Mirror string `json:"mirror,omitempty"`
	// ID names the truncation, so that it can be repeated.
	ID string `json:"id,omitempty"`

	// Inspect asks the broker whether its replicas could be truncated. It changes nothing.
	Inspect []Target `json:"inspect,omitempty"`
	// Truncate asks the controller to truncate the targets that have an Inspection, and to describe all.
	Truncate []Target `json:"truncate,omitempty"`
	// Incarnation asks the controller to begin an incarnation of the cluster, unless one was begun with this id.
	Incarnation string `json:"incarnation,omitempty"`
}

// Target is a partition, and the offset at which it is to end.
type Target struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	End       int64  `json:"end"`
	// Open is, in Query.Truncate, the first offset of a transaction that is open at End, if the sender knows of one.
	Open *int64 `json:"open,omitempty"`

	// LeaderEpoch is, in Query.Inspect, the epoch that the replica must have reached. With an Inspection, it is the one in
	// which that was made, and which must still last.
	LeaderEpoch int32 `json:"leader_epoch,omitempty"`
	// Truncated says, in Query.Inspect, that the truncation is decided. The broker then only tells whether it is complete.
	Truncated  bool        `json:"truncated,omitempty"`
	Inspection *Inspection `json:"inspection,omitempty"`
}

// Inspection is what the replicas have said about a target.
type Inspection struct {
	// Replicas are the brokers that can truncate their logs. They must include all that are in sync.
	Replicas []int32 `json:"replicas"`
	// From and Stable are those of the leader's Result.
	From   int64 `json:"from"`
	Stable int64 `json:"stable"`
}

// Answer has a result for each target of a Query, in their order.
type Answer struct {
	Results []Result `json:"results"`
}

// Outcome is what a broker or the controller says about a target.
type Outcome string

// The outcomes of a target.
const (
	// Possible says that nothing prevents the truncation.
	Possible Outcome = "possible"
	// Truncated says that the controller has decided the truncation with that id, or that the replica has carried it out.
	Truncated Outcome = "truncated"
	// NotYet says that the question has to be asked again.
	NotYet Outcome = "not_yet"
	// Passed refuses a target that compaction, the tier, the start or the floor has passed.
	Passed Outcome = "passed"
	// Refused refuses a target for any other reason.
	Refused Outcome = "refused"
)

// Result is the answer for one target.
type Result struct {
	Outcome Outcome `json:"outcome"`
	// Reason explains NotYet, Passed and Refused.
	Reason string `json:"reason,omitempty"`

	// The controller tells where the partition is.
	Leader      int32   `json:"leader,omitempty"`
	LeaderEpoch int32   `json:"leader_epoch,omitempty"`
	ISR         []int32 `json:"isr,omitempty"`

	// A replica tells where its last batch before the target's end ends, and the last stable offset that it would have then.
	From   int64 `json:"from,omitempty"`
	Stable int64 `json:"stable,omitempty"`
}

// Because returns a result with an outcome that needs a reason.
func (o Outcome) Because(format string, args ...any) Result {
	return Result{Outcome: o, Reason: fmt.Sprintf(format, args...)}
}
