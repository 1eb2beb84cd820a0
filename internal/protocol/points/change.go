package points

import (
	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Change is what a broker asks of the controller, as JSON in AlterBackup. It has exactly one of its parts.
type Change struct {
	// Begin gives out the id of the next point, if this is still the latest one.
	Begin *ID `json:"begin,omitempty"`
	// Confirm commits a record if this is still the latest point. So the broker learns of all earlier elections.
	Confirm ID `json:"confirm,omitempty"`
	// Sync commits a record for the same purpose, without a point. It belongs to the cuts for a standby.
	Sync bool `json:"sync,omitempty"`
	// Emptied says that the store has no point left, up to this one, which must be the latest.
	Emptied ID `json:"emptied,omitempty"`
	// Scrubbed are purged topics that the points no longer have.
	Scrubbed []UUID `json:"scrubbed,omitempty"`

	// Restore begins a job.
	Restore *NewJob `json:"restore,omitempty"`
	// Cancel gives up the job with this id, and removes its topics.
	Cancel UUID `json:"cancel,omitzero"`
	// Loaded says that the broker has copied all its replicas for the job with this id. The last one ends it.
	Loaded UUID `json:"loaded,omitzero"`
}

// NewJob has what the controller needs of a point to begin its restore.
type NewJob struct {
	Source
	// Whole, Merge, Groups and Topic are those of the [Job].
	Whole  bool   `json:"whole,omitempty"`
	Merge  bool   `json:"merge,omitempty"`
	Groups bool   `json:"groups,omitempty"`
	Topic  string `json:"topic,omitempty"`
	// GroupConfigs are set on the group of the queue Topic.
	GroupConfigs map[string]string `json:"group_configs,omitempty"`
	// Replace are topics that are deleted with the beginning of the job. It is refused unless they can be restored.
	Replace []UUID `json:"replace,omitempty"`
	// Topics have their new names, configurations and replication factors.
	Topics []Topic `json:"topics"`
	// Erased has the records that were erased since the point, by the ids that their topics have in it.
	Erased map[UUID][]erasure.Part `json:"erased,omitempty"`
	// TakenAt is the point's instant in ms since 1970. Its records have not aged since.
	TakenAt int64 `json:"taken_at,omitempty"`
	// NextProducerID and LeaderEpoch are the point's.
	NextProducerID int64 `json:"next_producer_id"`
	LeaderEpoch    int32 `json:"leader_epoch"`

	// Unused are the topics that a whole cluster's may replace, and ACLs are created with them.
	Unused []UUID        `json:"unused,omitempty"`
	ACLs   []tiering.ACL `json:"acls,omitempty"`
}
