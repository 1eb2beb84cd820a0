package coordinator

import (
	"errors"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
)

// Partition is what a shard needs of the partition that keeps its log. Only one shard
// uses it at a time.
type Partition interface {
	// Leading reports whether this broker leads the partition, and in which epoch.
	Leading() (epoch int32, ok bool)
	// Failed returns why the high watermark will not move any more: the log or its
	// directory has failed. It is nil while they work.
	Failed() error
	// HighWatermark is the offset below which every in-sync replica has the log.
	HighWatermark() int64
	// Bounds returns the log's first offset and the one after its last.
	Bounds() (start, end int64)
	// Append writes batches with one write, as leader in epoch, and returns the offset
	// after them. It does not keep the bytes.
	Append(batches []byte, epoch int32, now time.Time) (end int64, err error)
	// Read calls f with whole batches, starting with the one that contains offset and
	// about max bytes long. They are valid until f returns. At the end of the log f gets
	// none. Records that no replica has intact give an error that wraps errDamaged, or a
	// *lostRecords if the load may go on without them.
	Read(offset int64, max int, f func(batches []byte) error) error
	// Watch wakes w when the high watermark or the leadership moves. Watch(nil) stops it.
	Watch(w *replica.Waiter)
	// OnRoll makes the log call f after it has started a new segment, in the goroutine
	// that appends. The last f replaces earlier ones.
	OnRoll(f func())
	// AdvanceStart deletes the segments that end before offset.
	AdvanceStart(offset int64) error
}

// Source returns a partition of the coordinator's topic, or an error if this broker
// does not have it.
type Source func(index int32) (Partition, error)

// errDamaged says that a shard cannot be loaded without forgetting what was acknowledged.
var errDamaged = errors.New("no replica has these records intact; to continue without them, " +
	"set unclean.leader.election.enable=true on the topic")

// lostRecords is the error for damaged records whose loss an operator has accepted.
type lostRecords struct {
	error
	next int64 // the offset after them
}
