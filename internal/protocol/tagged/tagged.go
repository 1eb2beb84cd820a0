// Package tagged declares the tagged fields (KIP-482) that Klamm adds to Kafka's messages and records. Apache Kafka
// ignores them, and so do releases that are older than a field. An id is unique only within one message.
//
// The package imports nothing of Klamm, so applications can use it without linking the broker's codecs.
package tagged

import (
	"fmt"
	"math"
	"slices"
)

// Fields in the records of the metadata log.
const (
	OldVoters    = 10000  // the old voters when a change begins, and none when it ends
	Deletion     = 0x6b72 // when a topic was deleted, and until when it can be restored
	Origin       = 0x6b73 // the deleted topic that a restored one was
	Forgotten    = 0x6b74 // deleted topics that can no longer be restored
	UncleanEpoch = 0x6b75 // the leader epoch of the latest unclean election
	Handover     = 0x6b76 // whether the leader has to hand over
	Placed       = 0x6b77 // who chose the replicas, and when
	Tier         = 0x6b78 // the entry of a tiered partition
	RemovedTier  = 0x6b79 // a partition whose objects are all deleted
	Backup       = 0x6b7a // the whole state of restore points
	BackupPart   = 0x6b7b // a part of a change to that state
	Truncations  = 0x6b7c // where failovers have truncated the partition
	Erasure      = 0x6b94 // a change of the erasures
	Wanted       = 0x6b80 // how many replicas the partition gets once there are brokers for them; clients send it too
)

// Fields in the messages between nodes.
const (
	Serving           = 0x6b6c // the broker is alone in its cluster, and need not be fenced
	PageCache         = 0x6b6e // the broker's file turns log.flush.before.ack off
	UnwritableDirs    = 0x6b6d // log directories that are full or do not answer
	SlowDirs          = 0x6b6f // log directories that answer slowly
	ReplicaReports    = 0x6b75 // where the logs of partitions without a leader end
	ReplicaConditions = 0x6b76 // which replicas are damaged, and which were checked for a move
	Leaving           = 0x6b77 // the broker is about to stop, and waits for the running jobs of its queues
	AskingBroker      = 0x6b6e // the broker that forwards a request
	AskingCluster     = 0x6b71 // that broker's cluster
	MetadataOffset    = 0x6b6f // the offset that the controller's response is based on
	ErrorMessage      = 0x6b70 // the message of the controller's error
	Starved           = 0x6b7b // for how many more milliseconds a node counts as starved
	SnapshotPart      = 0x6b7c // a part of a message with a snapshot; the response confirms it
	Restore           = 0x6b72 // what a node with damaged metadata asks another one, and the answer
	CompactedTo       = 0x6b63 // how far the leader of a mirror topic has compacted its log
	MirrorFloor       = 0x6b66 // the offset below which no failover truncates the partition of a standby
	Compared          = 0x6b64 // the leader has found the follower's log to be a prefix of its own
	LinkProbe         = 0x6b70 // a leader asks a silent follower for an echo, or the follower sends it
	SlowDisks         = 0x6b7f // the latencies of a broker's disks, and the disks that are set aside; clients ask for these too
	Lag               = 0x6b6c // how far offsets are behind the partitions that a broker leads
	Heartbeats        = 0x6b68 // how long each member of a share group has been silent, instead of its description
	JobNote           = 0x6b6a // when the jobs of a state batch are due, who holds them, or why they are dead
)

// Fields in the requests of clients. The response has the answer under the same id.
const (
	Balancer      = 0x6b62 // the status of the balancer
	Identity      = 0x6b69 // who the caller is, and whether it has some rights
	MirrorAppend  = 0x6b6d // stores batches at the offsets that they have
	MirrorCommit  = 0x6b6d // commits offsets only while their topics are mirror topics of some epochs; it has no answer
	GroupHistory  = 0x6b70 // the last rebalances of each group
	Unfinished    = 0x6b71 // what share groups have not finished in the partitions that the broker leads
	Dirt          = 0x6b71 // how much of each partition is not compacted yet
	DeletedTopics = 0x6b72 // the deleted topics in each log directory
	Services      = 0x6b73 // the health of the services in the broker's process
	Saturation    = 0x6b7e // the log directories whose disks limit producers
	RestoreFrom   = 0x6b72 // the deleted topic to restore, instead of creating a new one
	StoredAt      = 0x6b61 // when the store got the last records of the topic that is restored; it has no answer
	Restorable    = 0x6b73 // until when deleted topics can be restored; "now" deletes them for good
	Teams         = 0x6b74 // the status of one team or of all, instead of quotas
	StuckGroups   = 0x6b73 // which of the broker's groups are stuck, instead of the list
	WALProblems   = 0x6b77 // what is wrong with the volumes in klamm.wal.dirs
	DamagedLogs   = 0x6b65 // the replicas with records that cannot be read
	Scrubs        = 0x6b66 // the checks for damage in each log directory; in AlterReplicaLogDirs, it starts one
	Store         = 0x6b78 // a query about tiered storage
	Points        = 0x6b7a // a query about restore points
	Cut           = 0x6b63 // where all partitions end at one instant; between nodes, it marks a step of such a cut
	Standby       = 0x6b7d // a step of a failover: a truncation, or a new incarnation
	OwnLocks      = 0x6b6c // the member renews its own locks; a queue that keeps them for its next leader answers its max run
	JobReason     = 0x6b72 // why the jobs of an acknowledgement have failed; it has no answer
	OnlyOpen      = 0x6b6f // only the producers with an open transaction, instead of all; it has no answer
	Erasures      = 0x6b95 // a query about erasures, instead of deleting records
	Incarnation   = 0x6b7a // the cluster's latest restore, failover and truncation; no request has to ask for it
	Lookup        = 0x6b90 // a search for the records of some keys, instead of offsets
	Digest        = 0x6b64 // the digest of the batch at an offset, which a standby compares with its copy's
	Credential    = 0x6b6b // the salted keys of a password, which a standby reads and sets
)

// Fields about topics that get more partitions.
const (
	Growth     = 0x6b9c // the state of a growth, a client's action or query, or a broker's survey
	GrowthStep = 0x6b9d // a broker moves a growth on
	ReadHeld   = 0x6b9e // the reader gets the records of held partitions too; it has no answer
)

// Limits in bytes.
const (
	// MaxPortableBytes is how much every release accepts in all of these fields of one message or record together.
	MaxPortableBytes = 64 << 10
	// MaxQueryBytes limits a client's query, which the broker decodes as JSON.
	MaxQueryBytes = 1 << 20
	// MaxSnapshotPartBytes limits SnapshotPart.
	MaxSnapshotPartBytes = 1 << 20
	// MaxNoteBytes limits JobNote and JobReason.
	MaxNoteBytes = 1 << 10
	// Unlimited marks a field that grows with the cluster, so that only the size of its message limits it.
	Unlimited = math.MaxInt32
)

// Field is a tagged field in a message, or in a struct within it.
type Field struct {
	Message string // as in Kafka's schema
	ID      uint32
	Type    string // numbers are big-endian
	// MaxBytes limits one value. A message may have any number of them, such as one for each partition.
	MaxBytes int
}

var fields = []Field{
	// These come first, because the decoder looks them up for each partition of a mirror or a follower.
	{"ProduceRequest", MirrorAppend, "mirroring.Append", MaxPortableBytes},
	{"FetchResponse", CompactedTo, "int64", 8},
	{"FetchResponse", Compared, "empty", 0},
	{"FetchResponse", MirrorFloor, "int64", 8},
	{"FetchRequest", LinkProbe, "uint8", 1},

	{"VotersRecord", OldVoters, "VotersRecord", MaxPortableBytes},
	{"RemoveTopicRecord", Deletion, "metadata.Deletion", MaxPortableBytes},
	{"TopicRecord", Origin, "metadata.Origin", MaxPortableBytes},
	{"PartitionRecord", UncleanEpoch, "int32", 4},
	{"PartitionRecord", Handover, "bool", 1},
	{"PartitionRecord", Placed, "uint32 seconds, metadata.Placer", 5},
	{"PartitionRecord", Truncations, "metadata.Truncations", MaxPortableBytes},
	{"PartitionRecord", Wanted, "uint8", 1},
	{"PartitionChangeRecord", Wanted, "uint8", 1},
	{"PartitionChangeRecord", Handover, "bool", 1},
	{"PartitionChangeRecord", Placed, "uint32 seconds, metadata.Placer", 5},
	{"NoOpRecord", Forgotten, "topic ids", MaxPortableBytes},
	{"NoOpRecord", Tier, "TierEntry", MaxPortableBytes},
	{"NoOpRecord", RemovedTier, "topic id, int32 partition", 20},
	{"NoOpRecord", Backup, "JSON of points.State", MaxPortableBytes},
	{"NoOpRecord", Erasure, "JSON of erasing.Change", 2 * MaxQueryBytes},
	{"NoOpRecord", BackupPart, "JSON of points.Part", MaxPortableBytes},

	{"BrokerRegistrationRequest", Serving, "empty", 0},
	{"BrokerRegistrationRequest", PageCache, "empty", 0},
	{"BrokerHeartbeatRequest", UnwritableDirs, "directory ids", Unlimited},
	{"BrokerHeartbeatRequest", SlowDirs, "directory ids", Unlimited},
	{"BrokerHeartbeatRequest", SlowDisks, "JSON of slowdisk.Report", Unlimited},
	{"BrokerHeartbeatResponse", SlowDisks, "JSON of slowdisk.List", Unlimited},
	{"AlterPartitionRequest", ReplicaReports, "list of wire.ReplicaReport", Unlimited},
	{"AlterPartitionRequest", ReplicaConditions, "list of wire.ReplicaCondition", Unlimited},
	{"AlterPartitionRequest", Leaving, "empty", 0},
	{"EnvelopeRequest", AskingBroker, "int32", 4},
	{"EnvelopeRequest", AskingCluster, "text", MaxPortableBytes},
	{"EnvelopeResponse", MetadataOffset, "int64", 8},
	{"EnvelopeResponse", ErrorMessage, "text", MaxPortableBytes},
	{"MeetResponse", Starved, "uint32", 4},
	{"RaftRequest", SnapshotPart, "uint64 transfer, position and total, then bytes", MaxSnapshotPartBytes},
	{"RaftResponse", SnapshotPart, "empty", 0},
	{"FetchSnapshotRequest", Restore, "JSON of quorum's restoreQuery", MaxNoteBytes},
	{"FetchSnapshotResponse", Restore, "JSON of quorum's inventory, batches, or a part of a snapshot", Unlimited},
	{"BackupStepRequest", Cut, "empty", 0},
	{"ListOffsetsRequest", Lag, "LagQuery", Unlimited},
	{"ListOffsetsResponse", Lag, "LagAnswer", Unlimited},

	{"ShareGroupDescribeRequest", Heartbeats, "empty", 0},
	{"ShareGroupDescribeResponse", Heartbeats, "JSON of queue.Heartbeats", Unlimited},
	{"WriteShareGroupStateRequest", JobNote, "share's note", MaxNoteBytes},
	{"ReadShareGroupStateResponse", JobNote, "share's note", MaxNoteBytes},
	{"ShareUpdateValue", JobNote, "share's note", MaxNoteBytes},

	{"ShareFetchRequest", OwnLocks, "empty", 0},
	{"ShareFetchResponse", OwnLocks, "int64 ms, or 0", 8},
	{"ShareAcknowledgeRequest", JobReason, "text", MaxNoteBytes},
	{"MetadataRequest", Identity, "empty, or JSON of []auth.Right", MaxQueryBytes},
	{"MetadataResponse", Identity, "JSON of auth.Identity", Unlimited},
	{"MetadataResponse", Incarnation, "JSON of points.History", MaxPortableBytes},
	{"CreateTopicsRequest", RestoreFrom, "NAME or NAME/ID", MaxPortableBytes},
	{"CreateTopicsRequest", StoredAt, "int64 ms since 1970", 8},
	{"CreateTopicsRequest", Wanted, "uint8", 1},
	{"AlterPartitionReassignmentsRequest", Wanted, "uint8", 1},
	{"DeleteTopicsRequest", Restorable, `empty, or "now"`, 3},
	{"DeleteTopicsResponse", Restorable, "int64 ms since 1970, or 0", 8},
	{"DeleteRecordsRequest", Erasures, "JSON of erasing.Query", MaxQueryBytes},
	{"DeleteRecordsResponse", Erasures, "JSON of erasing.Answer", Unlimited},
	{"DescribeUserScramCredentialsRequest", Credential, "list of scram.Fingerprint", MaxQueryBytes},
	{"DescribeUserScramCredentialsResponse", Credential, "scram.Credential or scram.Fingerprint", MaxPortableBytes},
	{"AlterUserScramCredentialsRequest", Credential, "scram.Credential", MaxPortableBytes},
	{"DescribeProducersRequest", OnlyOpen, "empty", 0},
	{"ListOffsetsRequest", Lookup, "JSON of lookup.Query", MaxQueryBytes},
	{"ListOffsetsResponse", Lookup, "JSON of lookup.Answer", Unlimited},
	{"ListOffsetsRequest", Digest, "int64", 8},
	{"ListOffsetsResponse", Digest, "mirroring.Digest", 16},
	{"ListGroupsRequest", StuckGroups, "empty", 0},
	{"ListGroupsResponse", StuckGroups, "JSON of stuck.Report", Unlimited},
	{"DescribeGroupsRequest", GroupHistory, "empty", 0},
	{"DescribeGroupsRequest", Unfinished, "empty", 0},
	{"DescribeGroupsResponse", GroupHistory, "JSON", Unlimited},
	{"DescribeGroupsResponse", Unfinished, "JSON", Unlimited},
	{"DescribeLogDirsRequest", SlowDisks, "empty", 0},
	{"DescribeLogDirsResponse", SlowDisks, "JSON of slowdisk.List", Unlimited},
	{"DescribeLogDirsRequest", Dirt, "empty", 0},
	{"DescribeLogDirsRequest", DeletedTopics, "empty", 0},
	{"DescribeLogDirsRequest", Services, "empty", 0},
	{"DescribeLogDirsRequest", Saturation, "empty", 0},
	{"DescribeLogDirsResponse", Saturation, "JSON of []saturation.Dir", Unlimited},
	{"DescribeLogDirsResponse", Dirt, "JSON", Unlimited},
	{"DescribeLogDirsResponse", DeletedTopics, "JSON", Unlimited},
	{"DescribeLogDirsResponse", Services, "JSON", Unlimited},
	{"DescribeLogDirsRequest", WALProblems, "empty", 0},
	{"DescribeLogDirsResponse", WALProblems, "JSON", Unlimited},
	{"DescribeLogDirsRequest", DamagedLogs, "empty", 0},
	{"DescribeLogDirsResponse", DamagedLogs, "JSON of []saturation.DamagedLog", Unlimited},
	{"DescribeLogDirsRequest", Scrubs, "empty", 0},
	{"DescribeLogDirsResponse", Scrubs, "JSON of []saturation.Scrub", Unlimited},
	{"AlterReplicaLogDirsRequest", Scrubs, "empty", 0},
	{"AlterReplicaLogDirsResponse", Scrubs, "int16 error code", 2},
	{"DescribeClientQuotasRequest", Teams, "empty, or a team's name", MaxPortableBytes},
	{"DescribeClientQuotasResponse", Teams, "JSON of team.Status", Unlimited},

	{"NoOpRecord", Growth, "JSON of metadata.Growth", Unlimited},
	{"CreatePartitionsRequest", Growth, "growth.Action", MaxNoteBytes},
	{"CreatePartitionsRequest", GrowthStep, "JSON of controller's growthStep", Unlimited},
	{"ListOffsetsRequest", Growth, "JSON of grow.Query", Unlimited},
	{"ListOffsetsResponse", Growth, "JSON of grow.Report", Unlimited},
	{"MetadataRequest", Growth, "JSON of growth.Query", MaxQueryBytes},
	{"MetadataResponse", Growth, "JSON of []growth.Status", Unlimited},
	{"FetchRequest", ReadHeld, "empty", 0},

	// These two requests carry queries because they need describe and alter on the cluster, may take long, and do nothing
	// in Apache Kafka if they name no topic.
	{"ListPartitionReassignmentsRequest", Balancer, "empty", 0},
	{"ListPartitionReassignmentsRequest", Store, "JSON of tiering.ReportQuery", MaxQueryBytes},
	{"ListPartitionReassignmentsRequest", Points, "JSON of points.Query", MaxQueryBytes},
	{"ListPartitionReassignmentsResponse", Balancer, "JSON of balancing.Status", Unlimited},
	{"ListPartitionReassignmentsResponse", Store, "JSON of tiering.Report", Unlimited},
	{"ListPartitionReassignmentsResponse", Points, "JSON of points.Answer", Unlimited},
	{"AlterPartitionReassignmentsRequest", Store, "JSON of tiering.CatalogQuery", MaxQueryBytes},
	{"AlterPartitionReassignmentsRequest", Points, "JSON of points.Query", MaxQueryBytes},
	{"AlterPartitionReassignmentsRequest", Cut, "cuts.EncodeQuery", 9},
	{"AlterPartitionReassignmentsResponse", Cut, "cuts.Cut", Unlimited},
	{"AlterPartitionReassignmentsRequest", Standby, "JSON of mirroring.Query", MaxQueryBytes},
	{"AlterPartitionReassignmentsResponse", Standby, "JSON of mirroring.Answer", Unlimited},
	{"AlterPartitionReassignmentsResponse", Store, "JSON of tiering.Catalog", Unlimited},
	{"AlterPartitionReassignmentsResponse", Points, "JSON of points.Answer", Unlimited},
}

// Fields returns all fields.
func Fields() []Field { return slices.Clone(fields) }

// Fits reports whether a message has the field, and a value of that size is within its limit.
func Fits(message string, id uint32, size int) bool {
	for i := range fields {
		if f := &fields[i]; f.ID == id && f.Message == message {
			return size <= f.MaxBytes
		}
	}
	return false
}

// WantedValue returns the value of the field Wanted for a number of replicas.
func WantedValue(replicas int) []byte { return []byte{byte(min(replicas, math.MaxUint8))} }

// CheckQuery returns an error if brokers would close the connection of a client that sends this query.
func CheckQuery(query []byte) error {
	if len(query) > MaxQueryBytes {
		return fmt.Errorf("the query has %d bytes, and brokers accept %d; ask for less at a time", len(query), MaxQueryBytes)
	}
	return nil
}
