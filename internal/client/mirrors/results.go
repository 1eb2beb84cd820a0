package mirrors

import (
	"strings"
	"time"
)

// Note is something that a mirror does not copy, or cannot do.
type Note struct {
	// Kind is mirror, topic, partition, group, setting, acl, quota, user, token, schema, right, KindWayBack or KindStandby.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// What says what is the matter, and Try what to do about it. Try may be empty.
	What string `json:"what"`
	Try  string `json:"try"`
	// Problem says that somebody should act. Other notes only inform.
	Problem bool `json:"problem"`
}

// KindWayBack is the kind of the notes about what the source lacks while topics are reversed.
const KindWayBack = "way back"

// KindStandby is the kind of the note that says why a mirror of a Klamm cluster has not become a standby.
const KindStandby = "standby"

// String names the subject, and says what is the matter.
func (n Note) String() string { return strings.TrimSpace(n.Kind+" "+n.Name) + ": " + n.What }

// Plan is the result of a dry run.
type Plan struct {
	// SourceCluster is the source's id.
	SourceCluster string `json:"source_cluster"`
	// Standby says that the mirror will be one.
	Standby bool `json:"standby"`
	// Items will be copied.
	Items []Item `json:"items"`
	// Notes say what will not be, and which rights are missing.
	Notes []Note `json:"notes"`
	// Refusal says why the mirror cannot work at all, or is nil.
	Refusal *Note `json:"refusal"`
}

// Item is something that a mirror will copy.
type Item struct {
	// Kind is as in a Note.
	Kind   string `json:"kind"`
	Name   string `json:"name"`
	Detail string `json:"detail"`
}

// The states of mirrors, topics and partitions. Topics may also be in one of the other phases.
const (
	StateStarting = "starting" // the service has not reported yet
	StateCopying  = "copying"
	StatePaused   = "paused"
	StateWaiting  = "waiting" // something holds it up, and it continues by itself once that ends
	StateStopped  = "stopped" // it needs failover or resync
	StatePromoted = "promoted"
)

// The states of groups.
const (
	GroupReady   = "ready"   // it has no members, and its offsets are copied: it can move
	GroupRunning = "running" // its offsets are being copied, and it can move once its members have stopped
	GroupWaiting = "waiting" // its latest offsets are not copied yet
	GroupMoved   = "moved"   // it has had members or commits of its own in the new cluster, and is left alone
	GroupSplit   = "split"   // it has members in both clusters, which process the same records
)

// Description is what is known about a mirror.
type Description struct {
	Name string `json:"name"`
	// State is the worst state of its topics, and Reason explains it unless all is well.
	State  string `json:"state"`
	Reason string `json:"reason"`
	// Source is the source's brokers, and SourceCluster its id.
	Source        string `json:"source"`
	SourceCluster string `json:"source_cluster"`
	// Config is the definition. It has no secrets.
	Config  map[string]string `json:"config"`
	Created time.Time         `json:"created"`
	// Checked is when the service has last reported, or nil.
	Checked *time.Time `json:"checked"`
	Lag
	Topics []TopicDescription `json:"topics"`
	Groups []GroupDescription `json:"groups"`
	// Notes include every problem of the mirror, its topics, partitions and groups.
	Notes []Note `json:"notes"`
	// Standby says that a failover returns to a common cut.
	Standby bool `json:"standby"`
	// Failover says what a failover would cost now. It is nil if no topic is left to fail over.
	Failover *Verdict `json:"failover"`

	// overdueSeconds is the age of a status that should have been replaced by now, or 0.
	overdueSeconds int64
	// deliveries are those of the status.
	deliveries map[string]string
	// cutSeconds is the age of a standby's common cut, or nil. cutOverdue says that there should be one by now.
	cutSeconds *int64
	cutOverdue bool
	// wholeCutSeconds is the age of the last cut that lacked no topic.
	wholeCutSeconds int64
}

// Lag says how far a copy is behind.
type Lag struct {
	// Offsets is how many are not copied yet, or nil if that is not known now.
	Offsets *int64 `json:"lag"`
	// Seconds is how long ago the source had only what is copied by now. It is 0 without a lag.
	Seconds int64 `json:"lag_seconds"`
}

// TopicDescription is a topic of a mirror.
type TopicDescription struct {
	Name string `json:"name"`
	// State is a state, or a Phase other than Copying.
	State  string `json:"state"`
	Reason string `json:"reason"`
	// Reversed says that its records go, or last went, from this cluster to the source.
	Reversed bool `json:"reversed"`
	Lag
	Partitions []PartitionDescription `json:"partitions"`
	// Aborted are the transactions that were open at a failover.
	Aborted []Transaction `json:"aborted"`
	// Rewind says what a standby's failover has removed, or is nil.
	Rewind *Rewind `json:"rewind,omitempty"`

	// isCopy says that it has an original, and incomplete that it has never had all of that one's records.
	isCopy, incomplete bool
}

// PartitionDescription is a partition of a mirror.
type PartitionDescription struct {
	Partition int32  `json:"partition"`
	State     string `json:"state"`
	Reason    string `json:"reason"`
	// End is where the original ends, and Copied the offset in it up to which records are copied. Each is -1 if it is not known.
	End    int64 `json:"end"`
	Copied int64 `json:"copied"`
	Lag
}

// GroupDescription says whether a group can move.
type GroupDescription struct {
	Name string `json:"name"`
	// Type is consumer or share.
	Type   string `json:"type"`
	State  string `json:"state"`
	Reason string `json:"reason"`
	// Reversed says that its offsets go from this cluster to the source.
	Reversed bool     `json:"reversed"`
	Topics   []string `json:"topics"`
	// AsOf is when the cluster that it runs in last had the offsets that the other one has now. It is zero while they are the
	// latest. For a group that was never copied, it is when the mirror has found it.
	AsOf time.Time `json:"offsets_as_of,omitzero"`
	// AgeSeconds is the age of the copied offsets. It is 0 while they are the latest, and in a Status.
	AgeSeconds int64 `json:"offsets_age_seconds"`
	// Repeats is at most how many offsets it would read again in the other cluster, or nil if that is not known.
	Repeats *int64 `json:"repeats"`
	// Missing says that the other cluster has no offsets at which it could continue.
	Missing bool `json:"missing"`
}

// Transaction is the part of a source's transaction in one partition.
type Transaction struct {
	Partition int32 `json:"partition"`
	// ProducerID is the id that the producer has in the source.
	ProducerID    int64 `json:"producer_id"`
	ProducerEpoch int16 `json:"producer_epoch"`
	FirstOffset   int64 `json:"first_offset"`
}

// Problems returns the notes that somebody should act on.
func (d *Description) Problems() (problems []Note) {
	for _, n := range d.Notes {
		if n.Problem {
			problems = append(problems, n)
		}
	}
	return problems
}
