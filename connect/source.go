package connect

import "context"

// Source is a connector that copies data from another system into topics.
type Source interface {
	Connector
	// OpenSource starts a task, which continues after the offsets in env.
	OpenSource(ctx context.Context, env SourceEnv) (SourceTask, error)
}

// SourceEnv is what the worker gives a source task.
type SourceEnv struct {
	Env
	// Offset returns the last offset that was committed for a source partition before the task was opened, or nil. Offsets are
	// stored as JSON, so their integers come back as int64 and other numbers as float64.
	Offset func(partition map[string]any) map[string]any
	// Progress reports how far a long step such as a snapshot has come. The task's status shows the last report; the zero
	// Progress removes it. Any goroutine may call it.
	Progress func(Progress)
	// Signals returns the signals for a [Signaler] that have arrived since the last call, without waiting. Call it only from Poll.
	// They count as handled once the next result of Poll that has records is committed; until then, a new task gets them again.
	// It may be nil.
	Signals func() ([][]byte, error)
	// Restored reports whether the cluster that the task writes to comes from a restore point. The lost cluster may then
	// have read past the offsets, or may have read where there is no offset, and the other system may have discarded that
	// data.
	Restored bool
}

// Progress describes a long step of a task.
type Progress struct {
	// Step says what the task is doing, such as "snapshot of public.orders".
	Step string
	// Done is the number of records so far.
	Done int64
	// Total is the estimated number of records in the step, or 0 if it is unknown.
	Total int64
}

// SourceTask reads from another system.
type SourceTask interface {
	// Poll waits for records and returns them in order; it may also return none. It returns when ctx ends. The worker commits
	// each result as a whole, with the last offset of each source partition, before it polls again, so return as many records as
	// are at hand, up to a few thousand. The task may reuse the slice in the next call.
	//
	// After an error, retriable or not, the worker discards the result, closes the task and opens a new one.
	Poll(ctx context.Context) ([]Record, error)
	// Close releases what the task holds.
	Close() error
}

// Replayer is a source that can be read again from an offset. The worker writes its records exactly once, by committing them in one
// transaction with their offsets. Other sources are at least once.
type Replayer interface {
	// CanReplay reports whether a task with this configuration continues exactly after any offset that ended a result of Poll.
	CanReplay(config Config) bool
}

// Acknowledger is a source task that tells the other system what Kafka has committed.
type Acknowledger interface {
	// Acknowledge is called after each Poll that returned records, once Kafka has committed them and their offsets. It is never
	// called in a dry run. A crash can come between the commit and the call. An error has the same effect as one from Poll.
	Acknowledge(ctx context.Context) error
}

// Holder is a source task that can lose messages by giving them back, as to a queue with a delivery limit. If the worker
// cannot copy a result of Poll, it reports the error, but keeps the task open and tries the same records again. It closes
// the task only to stop, restart or move it.
//
// Holder has no effect on a [Signaler], or on a source that writes exactly once.
type Holder interface {
	// Hold is called at least once when the last result of Poll could not be copied. It may return records that have only
	// offsets, for a later task to read. The worker stores them if it can.
	Hold() []Record
}

// OffsetChecker is a source that checks offsets before a user stores them.
type OffsetChecker interface {
	// CheckOffset returns an error if a task could not continue from offset. A nil offset removes the stored one.
	CheckOffset(config Config, partition, offset map[string]any) error
}
