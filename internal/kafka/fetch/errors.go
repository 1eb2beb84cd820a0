package fetch

import (
	"errors"
	"fmt"
)

var (
	// ErrRecreated says that the topic's name now belongs to another topic, in which the reader's offsets mean nothing.
	ErrRecreated = errors.New("the topic was deleted and created again")

	// ErrSlow says that a response took too long. If the broker is alive, the next fetch asks for less and waits longer.
	ErrSlow = errors.New("the link is slow, or the broker hangs")

	// errEpochUnknown says that the leader cannot compare its log with what was read. A link then fetches without an epoch.
	errEpochUnknown = errors.New("the leader does not know the epoch of the last record")
)

// GrownError says that partitions were added to a topic.
type GrownError struct {
	// From and To are the numbers of partitions.
	From, To int32
}

// Error names both numbers.
func (e *GrownError) Error() string {
	return fmt.Sprintf("the topic has grown from %d to %d partitions", e.From, e.To)
}

// TrimmedError says that records were deleted before they were read, for example by retention.
type TrimmedError struct {
	// Offset is the reader's next offset, and Start the partition's first.
	Offset, Start int64
}

// Error names the offsets that are missing.
func (e *TrimmedError) Error() string {
	return fmt.Sprintf("offsets %d to %d were deleted before they were read", e.Offset, e.Start-1)
}

// TruncatedError says that a partition has lost records that were read from it, as it can in an unclean election. Other records
// may have their offsets by now.
type TruncatedError struct {
	// Offset is the reader's next offset.
	Offset int64
	// Lost is the first offset that was lost, or -1 if that is unknown. It is known if a fetch had succeeded before the
	// loss, and the broker is as new as Kafka 2.7.
	Lost int64
}

// Error names the offsets that were lost.
func (e *TruncatedError) Error() string {
	if e.Lost < 0 {
		return fmt.Sprintf("the partition has lost records, and ends before offset %d", e.Offset)
	}

	return fmt.Sprintf("the partition has lost offsets %d to %d, which were already read", e.Lost, e.Offset-1)
}

// UnreadableError says that the next batch has arrived, and cannot be decoded.
type UnreadableError struct {
	// Next is the offset after the batch, as far as its header tells.
	Next int64
	// Err is what is wrong with it.
	Err error
}

// Error says what is wrong.
func (e *UnreadableError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *UnreadableError) Unwrap() error { return e.Err }
