// Package materialize keeps a compacted topic equal to a function of other topics. It decides what to read, store and
// publish. A Program computes the function, and a Host supplies the store, the transactions and the network.
//
// A cut is an offset for each input partition, and a time. The result only ever moves from one cut to a later one, in one
// transaction. The state may be committed many times in between, so neither a backlog nor a large change has to fit in
// memory. A Pool steps several views to the same cuts.
package materialize

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

// Options describe a result.
type Options struct {
	// Inputs are the topics to read. Tables are those among them in which a tombstone deletes something.
	Inputs, Tables []string
	// Result is the topic to write. Only its first partition is used.
	Result string
	// Interval is the least time between two cuts.
	Interval time.Duration
	// Tick is the longest time between two cuts, or 0 if the result does not depend on the time.
	Tick time.Duration
	// Rules names all that decides what the program computes. State from other rules is refused.
	Rules string
	// Withholds stores each cut without publishing it, because another writer still has the result's topic.
	Withholds bool
	// Bound moves the ends of the inputs, in place, to where a cut may be. It may lower an end, or raise it to a committed
	// offset. Its error is a failure of the host. It may be nil.
	Bound func(ends map[Partition]int64) (Bound, error)
	// Respell returns the program's own bytes for a key that somebody else has written to the result, or nil.
	Respell func(key []byte) []byte
	// Open returns the program for a run.
	Open func(*State) (Program, error)
	// Index gets the result at each cut. It may be nil.
	Index *Index
	// Server is the URL at which other processes can read that index, or empty.
	Server string

	// Changelog is the topic with the view's state.
	Changelog string
	// OwnGroup is Member.OwnGroup.
	OwnGroup bool
	// Below are the inputs that other views of its pool write.
	Below []string
}

// Placement is what a process tells the group of a pool about its wish to run it.
type Placement int

// The placements. The task goes to the process with the highest one, but only Ready takes it from another.
const (
	Elsewhere Placement = iota
	// Preparing asks for a standby.
	Preparing
	// Ready says that the process has the state.
	Ready
)

// Member returns the names of the view in the offsets of its group.
func (o *Options) Member() Member {
	return Member{Changelog: o.Changelog, Result: o.Result, Inputs: o.Inputs, OwnGroup: o.OwnGroup}
}

// Program computes a result. It must pass on the panics of its State. After an error, only Close is called.
type Program interface {
	// Add takes the next records of a partition. They are only valid during the call.
	Add(records []*kgo.Record) error
	// Flush writes all that the program has to remember to the state.
	Flush() error
	// Cut is Flush that also completes the result.
	Cut() (Faults, error)
	// Close frees its memory.
	Close()
}

// Partition names a partition of a topic.
type Partition struct {
	Topic  string
	Number int32
}

func (p Partition) compare(other Partition) int {
	return cmp.Or(cmp.Compare(p.Topic, other.Topic), cmp.Compare(p.Number, other.Number))
}

// TopicError is a failure of the host that concerns only the views which use one topic.
type TopicError struct {
	Topic string
	Err   error
}

// Error returns the text of the cause, which names the topic.
func (e *TopicError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *TopicError) Unwrap() error { return e.Err }

// Cursor reads a partition, as a *fetch.Cursor does.
type Cursor interface {
	Take(limit int) fetch.Batch
	Close()
}

// Host is the one owner of a result's state. Any error from it ends the run, and it then drops what is not committed.
type Host interface {
	Store
	Cluster

	// IsRestored reports whether the store was just read from the start of its changelog.
	IsRestored() bool
	// Now returns the wall clock.
	Now() time.Time
	// Wait returns when a cursor has news, or after some time, which may be 0. stall says why none come, or is nil.
	Wait(longest time.Duration, stall error) error

	// Send adds a record of the result to the transaction. A nil value is a tombstone.
	Send(key, value []byte, timestamp time.Time)
	// Flush waits for those records, and returns the offset after the last.
	Flush() (end int64, err error)
	// Commit commits them with the changes of the store, and some offsets.
	Commit([]Offset) error
	// Report commits only offsets.
	Report([]Offset) error
}

// Store has ordered keys, and no empty values. It copies its arguments.
type Store interface {
	// Get returns nil for a missing key. The value is valid until the key is set.
	Get(key []byte) []byte
	// Set deletes the key if the value is nil.
	Set(key, value []byte)
	// Insert is Set for a key that is known to be missing.
	Insert(key, value []byte)
	// Scan passes the keys from one up to before another, until each returns false. each must not use the store.
	Scan(from, to []byte, each func(key, value []byte) bool)
	// ScanBackward is Scan in descending order.
	ScanBackward(from, to []byte, each func(key, value []byte) bool)

	// Load returns the size of the uncommitted changes. At 1, they are due for a commit.
	Load() float64
}

// Cluster reads the topics.
type Cluster interface {
	// Partitions returns the size of an input. The run ends if that changes.
	Partitions(topic string) int32
	// Ends returns the last stable offset of each partition of the inputs and the result.
	Ends() (map[Partition]int64, error)
	// LogStart returns the first offset of a partition.
	LogStart(Partition) (int64, error)
	// Open starts reading committed records.
	Open(p Partition, offset int64) Cursor
	// TombstoneLife returns how long a topic keeps its tombstones at least.
	TombstoneLife(topic string) time.Duration
}
