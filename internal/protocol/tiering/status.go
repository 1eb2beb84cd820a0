package tiering

import "time"

// Status is what one broker says about tiered storage.
type Status struct {
	// Partitions are the tiered partitions that the broker leads, sorted by topic and number.
	Partitions []PartitionStatus `json:"partitions"`
	// Disks are its log directories that hold tiered replicas.
	Disks []DiskStatus `json:"disks"`
	// Cleanup says why the broker cannot delete the objects of deleted topics, or is nil.
	Cleanup *Failure `json:"cleanup_failure,omitempty"`
	// Problems has at most one entry for each topic and kind.
	Problems []Problem `json:"problems,omitempty"`

	// Level is the broker's StoreLevel. Only the commands of releases.Oldest read it.
	Level int16 `json:"level,omitempty"`
	// Marker is the broker's process once it has written a mark. Markers are all whose marks it has found in its store.
	Marker  string   `json:"marker,omitempty"`
	Markers []string `json:"markers,omitempty"`
	// Differs says that its store is not the other brokers', so that it gets no tiered partitions.
	Differs bool `json:"differs,omitempty"`
	// Marking says why it cannot renew its mark, or is nil.
	Marking *Failure `json:"mark_failure,omitempty"`
}

// Problem is something about a replica that needs an operator.
type Problem struct {
	Kind      ProblemKind `json:"kind"`
	Topic     string      `json:"topic"`
	Partition int32       `json:"partition"`
	// Error has the reason and the remedy.
	Error string `json:"error"`
}

// ProblemKind says what a [Problem] holds up.
type ProblemKind string

// The kinds of problems.
const (
	// OtherOwner means that another cluster has taken over the partition's objects, so this one deletes nothing.
	OtherOwner ProblemKind = "other_owner"
	// NotInStore means that a replica keeps uploaded records, because it cannot confirm that the store has them.
	NotInStore ProblemKind = "not_in_store"
	// TakeOverRefused means that the topic has KeyTakeOver, and taking over would destroy records.
	TakeOverRefused ProblemKind = "take_over_refused"
	// DisablingStalled means that tiering was turned off, and a replica cannot get the records that it lacks.
	DisablingStalled ProblemKind = "disabling_stalled"
)

// PartitionStatus describes a tiered partition, as its leader sees it.
type PartitionStatus struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`

	// The store has the offsets from Start up to TieredEnd, and the leader's disk those from LocalStart up to End.
	Start      int64 `json:"start"`
	TieredEnd  int64 `json:"tiered_end"`
	LocalStart int64 `json:"local_start"`
	End        int64 `json:"end"`

	// LocalBytes are on the leader's disk, and RemoteBytes in the store. Some records are in both.
	LocalBytes  int64 `json:"local_bytes"`
	RemoteBytes int64 `json:"remote_bytes"`
	// PendingBytes are not uploaded yet, and the oldest of them have waited since PendingSince.
	PendingBytes int64     `json:"pending_bytes"`
	PendingSince time.Time `json:"pending_since,omitzero"`

	// Restoring says that the partition serves nobody until its leader has found out from the store where it ends.
	Restoring bool `json:"restoring,omitempty"`
	// Paused says that remote.log.copy.disable is set.
	Paused bool `json:"paused,omitempty"`
	// Disabling says that tiering was turned off, and that some replicas still need the store.
	Disabling bool `json:"disabling,omitempty"`
	// RestoredEnd is the offset after the last record that a restore has adopted, if the leader knows one.
	RestoredEnd *int64 `json:"restored_end,omitempty"`
	// TakenOver says that the partition owns the objects that it was restored from, and TakingOver that it waits to.
	TakenOver  bool `json:"taken_over,omitempty"`
	TakingOver bool `json:"taking_over,omitempty"`

	// Upload says why the leader cannot upload, restore or delete, and Read why consumers get no uploaded records.
	Upload *Failure `json:"upload_failure,omitempty"`
	Read   *Failure `json:"read_failure,omitempty"`
}

// Failure is an error that has not passed yet.
type Failure struct {
	Since time.Time `json:"since"`
	// Error is the latest one. It names the object.
	Error string `json:"error"`
	// Remedy is the end of Error that says what to do. Only checks of the store set it.
	Remedy string `json:"remedy,omitempty"`
}

// DiskStatus says how long a log directory lasts.
type DiskStatus struct {
	Path string `json:"path"`
	// RoomBytes is the free space, and what the replicas can delete because the store has it.
	RoomBytes int64 `json:"room_bytes"`
	// FullInMs is when that room is used up at the rate of the last minutes, or -1 if it does not shrink.
	FullInMs int64 `json:"full_in_ms"`
	// Measuring says that the broker has not watched the directory long enough to know a rate. FullInMs is -1 then.
	Measuring bool `json:"measuring,omitempty"`
}
