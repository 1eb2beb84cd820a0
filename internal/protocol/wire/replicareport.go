package wire

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

// ReplicaStatus says why a broker reports on a replica, and how far its log can be trusted.
type ReplicaStatus int8

// The first three describe a replica of a partition without a leader, from the most to the least trusted.
const (
	// ReplicaIntact has everything that it ever acknowledged.
	ReplicaIntact ReplicaStatus = iota
	// ReplicaUnverified has not been in sync since an unclean stop, so it may be an old copy.
	ReplicaUnverified
	// ReplicaRestored is known to be a copy, and has not been in sync since it was restored.
	ReplicaRestored
	// ReplicaDiverged is a follower that has committed records which its leader lacks.
	ReplicaDiverged
	// ReplicaDrained is a leader that is ready to hand over.
	ReplicaDrained
	// ReplicaBusy is a leader that hands over once the running jobs of its queue have ended.
	ReplicaBusy
	// ReplicaDeclining is a busy leader with a job that may outlast its wait. It asks to stay, unless it has to be replaced.
	ReplicaDeclining
)

// ReplicaReport tells the controller what it needs to know about a replica to elect a leader. It plays the part of
// GetReplicaLogInfo in KIP-966, but brokers send it without being asked.
type ReplicaReport struct {
	Topic     UUID
	Partition int32
	// LeaderEpoch and PartitionEpoch are those of the latest decision that the replica has applied.
	LeaderEpoch, PartitionEpoch int32
	// LastEpoch is the latest leader epoch in the log, or -1.
	LastEpoch          int32
	End, HighWatermark int64
	Status             ReplicaStatus
}

// NewReplicaReports returns a request that replaces all earlier reports of a broker. It is an AlterPartition request
// without partitions.
func NewReplicaReports(broker int32, epoch int64, reports []ReplicaReport) *AlterPartitionRequest {
	data, _ := binary.Append(nil, binary.BigEndian, reports) // fails only for types without a fixed size
	return &AlterPartitionRequest{BrokerId: broker, BrokerEpoch: epoch, Tags: OneTag(tagged.ReplicaReports, data)}
}

// ReplicaReports returns the reports in a request; ok is false if NewReplicaReports did not make it.
func (q *AlterPartitionRequest) ReplicaReports() (reports []ReplicaReport, ok bool) {
	data, ok := q.Tags.Field(tagged.ReplicaReports)
	if !ok {
		return nil, false
	}
	reports = make([]ReplicaReport, len(data)/binary.Size(ReplicaReport{}))
	_, err := binary.Decode(data, binary.BigEndian, reports)
	return reports, err == nil
}
