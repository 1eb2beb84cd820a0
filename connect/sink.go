package connect

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/foundation/cancellation"
)

// Sink is a connector that copies topics into another system, its target.
type Sink interface {
	Connector
	// OpenSink starts a task.
	OpenSink(ctx context.Context, env SinkEnv) (SinkTask, error)
}

// Deduplicator is a sink that recognizes the records that it has stored already. "klamm connect check" reports its guarantee.
type Deduplicator interface {
	// ExactlyOnce reports whether the target gets each record once with this configuration, also after a crash.
	ExactlyOnce(config Config) bool
}

// SinkEnv is what the worker gives a sink task.
type SinkEnv struct {
	Env
	// Reject reports, during Put, that the target will never accept one of that call's records. If the user tolerates bad records,
	// it returns nil: the task continues with the others, and the worker writes the dead letter once Put has succeeded. Otherwise
	// it returns an error with the record's position, which Put must return. Never reject a record because of an outage.
	Reject func(record Record, reason error) error
	// FindRestore may be nil, so call [SinkEnv.Restore] instead.
	FindRestore func(ctx context.Context, partition TopicPartition) (Restore, error)
	// FindTopic may be nil, so call [SinkEnv.Topic] instead.
	FindTopic func(ctx context.Context, name string) (Topic, error)
	// Cluster is nil outside a worker.
	Cluster Cluster
}

// Cluster reads what another sink has left in the cluster of a task's topics, so that the task can continue that sink's work.
// It uses the rights of the task's consumer, and connects for each call.
type Cluster interface {
	// Group returns the name of the task's consumer group.
	Group() string
	// Offsets returns the committed offsets of a group. One that does not exist has none.
	Offsets(ctx context.Context, group string) (map[TopicPartition]int64, error)
	// Read passes the values of a topic's committed records to each, up to at least its present end. Partitions that from
	// lacks are read from their beginning. The error wraps fs.ErrNotExist if the topic or one of those offsets does not exist.
	Read(ctx context.Context, topic string, from map[int32]int64, each func(value []byte)) error
}

// Topic describes a topic that the task reads, which is named as in [Record.Origin]. It asks the cluster each time, so do not
// call it for each record.
func (e SinkEnv) Topic(ctx context.Context, name string) (Topic, error) {
	if e.FindTopic == nil {
		return Topic{Starts: []int64{0}, Ends: []int64{0}, CleanupPolicy: "delete"}, nil
	}

	topic, err := e.FindTopic(ctx, name)
	return topic, cancellation.Wrap(ctx, err)
}

// Topic is what a sink may need to know about its input.
type Topic struct {
	// ID tells the topic from earlier ones with its name. It is empty if the cluster has no such ids.
	ID string
	// Starts and Ends have the first offset and the end offset of each partition.
	Starts, Ends []int64
	// CleanupPolicy is the topic's cleanup.policy. It is empty if the task lacks the right DescribeConfigs.
	CleanupPolicy string
	// DeleteRetention is the topic's delete.retention.ms, how long compaction keeps a tombstone.
	// It is known only together with CleanupPolicy.
	DeleteRetention time.Duration
}

// Restore returns what a restore of the cluster has done to a partition, which is named as in [Record.Origin]. The worker
// remembers the answer, so a task may ask for each record, but only in the methods that the worker calls.
func (e SinkEnv) Restore(ctx context.Context, partition TopicPartition) (Restore, error) {
	if e.FindRestore == nil {
		return Restore{}, nil
	}

	restore, err := e.FindRestore(ctx, partition)
	return restore, cancellation.Wrap(ctx, err)
}

// Restore describes a partition of a cluster that comes from a restore point. It is zero for any other cluster.
//
// The lost cluster may have gone on after that point, and the offsets that it used then now belong to other records. A sink that
// keeps offsets in its target must not take those records for ones that it has stored.
type Restore struct {
	// ID differs between any two restores.
	ID string
	// Point is the time of the restore point.
	Point time.Time
	// End is the offset of the first record that is not from the point. It is 0 if the topic was created later.
	End int64
}

// SinkTask writes to a target. Records arrive at least once, and in order within each partition.
type SinkTask interface {
	// Put writes records. Unless the task is a [Flusher], a nil result means that the target has them, and the worker may commit
	// their offsets. After a retriable error, the worker calls Put again with the same records. The task may keep the records, but
	// not the slice.
	Put(ctx context.Context, records []Record) error
	// Close releases what the task holds, and discards what it has buffered.
	Close() error
}

// BatchLimiter is a sink task whose target is slow for each record. With small batches, the worker can commit and rebalance between
// them, so a stop or a bad record repeats few records.
type BatchLimiter interface {
	// MaxBatch returns the most records for one call of Put, at least 1. The worker asks once.
	MaxBatch() int
}

// BulkWriter is a sink task that pays a high price for each call of Put, such as a transaction. While it has a backlog
// and Put is quick, the worker lets its batches grow from 2,000 to 16,000 records. A [BatchLimiter] and
// max.poll.records prevent that.
type BulkWriter interface {
	// WantsLargeBatches reports whether batches may grow. The worker asks after each call of Put.
	WantsLargeBatches() bool
}

// EagerCommitter is a sink task for which some records are not safe to repeat after later ones.
type EagerCommitter interface {
	// NeedsCommit reports whether the worker should commit the offsets of the last call of Put before it makes the next one.
	// The worker tries that once, so a repeat becomes rare but not impossible.
	NeedsCommit() bool
}

// CommitBarrier is a sink task with records at which it may stop with a [Loss], after which an operator repairs the target. A task
// that restarts must not write earlier records again then, because that would undo the repair.
type CommitBarrier interface {
	// NeedsCommitBefore reports whether a record is one of those. The worker then puts and flushes all earlier records, and
	// commits their offsets, before it passes this one to Put.
	NeedsCommitBefore(Record) bool
}

// Flusher is a sink task that buffers records, and so decides which offsets may be committed.
type Flusher interface {
	// Flush is called about once a second, even without new records, at the end of a backlog, and before the task loses
	// partitions or stops. next holds, for each partition, the offset after the last record that the worker has
	// handled, including those that it dropped. Flush writes what is due, and returns the offsets to commit: for each
	// partition, the first offset that the target does not have yet. A task with nothing buffered returns next.
	// Partitions that it leaves out are not committed.
	Flush(ctx context.Context, next map[TopicPartition]int64) (map[TopicPartition]int64, error)
}

// PartitionOwner is a sink task that keeps state for each partition. Partitions are named as in [Record.Origin].
type PartitionOwner interface {
	// Assign is called before the first record of these partitions. It returns the offsets at which to continue, for example from
	// the target's own state. Partitions that it leaves out continue at their committed offsets. An offset from the target
	// that is above [Restore.End] would skip records, unless it was stored with the same [Restore.ID].
	Assign(ctx context.Context, partitions []TopicPartition) (map[TopicPartition]int64, error)
	// Revoke is called when the task loses partitions. The task discards what it has buffered for them.
	Revoke(partitions []TopicPartition)
}

// TopicChecker is a [PartitionOwner] that stores [Topic.ID] with its offsets, and never applies them to another topic. If
// its topic is created again, the worker starts it again. Any other owner stays failed until an operator restarts it.
type TopicChecker interface {
	PartitionOwner
	// ChecksTopicIDs only marks the task, and is never called.
	ChecksTopicIDs()
}
