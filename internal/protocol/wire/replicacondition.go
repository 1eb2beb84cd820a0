package wire

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

// ReplicaCondition tells the controller that a replica's log is damaged, or that it has just been checked and is not.
type ReplicaCondition struct {
	Topic     UUID
	Partition int32
	Damaged   bool
}

// AddReplicaConditions adds all of a broker's conditions to a request that NewReplicaReports has made. A request without any
// withdraws the earlier ones.
func (q *AlterPartitionRequest) AddReplicaConditions(conditions []ReplicaCondition) {
	if len(conditions) == 0 {
		return
	}

	data, _ := binary.Append(nil, binary.BigEndian, conditions) // fails only for types without a fixed size
	q.Tags.Fields = append(q.Tags.Fields, Tag{ID: tagged.ReplicaConditions, Data: data})
}

// ReplicaConditions returns the conditions in a request.
func (q *AlterPartitionRequest) ReplicaConditions() []ReplicaCondition {
	data, _ := q.Tags.Field(tagged.ReplicaConditions)
	conditions := make([]ReplicaCondition, len(data)/binary.Size(ReplicaCondition{}))
	_, _ = binary.Decode(data, binary.BigEndian, conditions) // data has as many
	return conditions
}

// SetLeaving makes a request from NewReplicaReports say that the broker is about to stop. Call it after AddReplicaConditions,
// because tagged fields are in the order of their ids.
func (q *AlterPartitionRequest) SetLeaving() {
	q.Tags.Fields = append(q.Tags.Fields, Tag{ID: tagged.Leaving})
}

// Leaving reports whether a request says that the broker is about to stop.
func (q *AlterPartitionRequest) Leaving() bool {
	_, leaving := q.Tags.Field(tagged.Leaving)
	return leaving
}
