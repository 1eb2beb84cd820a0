// Package history checks what clients of a cluster saw: no acknowledged record may be lost, none may
// appear twice, and nobody may read what was never written. It looks for the anomalies that Jepsen's
// Kafka test defines, under the same names, and for some more that only a Kafka cluster can have.
//
// A history is a file with one JSON object for each operation that has ended, in any order:
//
//	{"process":1,"f":"send","type":"ok","start":10,"end":25,"send":[{"key":"t-0","offset":7,"value":41}]}
//	{"process":2,"f":"poll","type":"ok","start":30,"end":31,"poll":[{"key":"t-0","offset":7,"value":41}]}
//
// All times are nanoseconds on one clock. Check takes linear time, except for sorting.
package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Type says how an operation ended.
type Type string

// The ways in which an operation ends.
const (
	OK   Type = "ok"   // it was done
	Fail Type = "fail" // it was certainly not done
	Info Type = "info" // nobody knows, for example because the response was lost
)

// The operations that the checker treats in a special way. Others can have any name.
const (
	Assign    = "assign"    // the process chooses its partitions: Op.Keys
	Subscribe = "subscribe" // the process gets its partitions from a group
	Crash     = "crash"     // the client ends; a new one may continue the process
	Boot      = "boot"      // the process of Op.Broker starts, at Start
	Spread    = "spread"    // a healthy cluster had this time to spread metadata
)

// Op is an operation of a client. A transaction is one operation with everything that it sends and polls.
type Op struct {
	// Process is who does it: one operation at a time.
	Process int    `json:"process"`
	F       string `json:"f"`
	Type    Type   `json:"type"`
	Start   int64  `json:"start"`
	End     int64  `json:"end"`

	// Send and Poll are the records that were sent and polled, each in order.
	Send []Record `json:"send,omitempty"`
	Poll []Record `json:"poll,omitempty"`
	// Atomic marks a transaction: all of its records count, or none. Ending is when the client began to commit it, or 0. Nobody
	// may read its records before.
	Atomic bool  `json:"atomic,omitempty"`
	Ending int64 `json:"ending,omitempty"`
	// Accepted are records that a member of a share group got and accepted, and the broker has confirmed it.
	Accepted []Record `json:"accepted,omitempty"`
	// Keys are the partitions that an assign or subscribe operation chooses, or that a group has
	// given or taken while another one ran.
	Keys []string `json:"keys,omitempty"`
	// Final marks a poll after all faults. All final polls together read every partition to its end.
	Final bool `json:"final,omitempty"`

	// Bounds are the ends of partitions that a broker reported.
	Bounds []Bounds `json:"bounds,omitempty"`
	// Commits are group offsets that were committed, and Committed those that were read.
	Commits   []GroupOffset `json:"commits,omitempty"`
	Committed []GroupOffset `json:"committed,omitempty"`
	// Owned are the partitions that a group gave to the process at Start and took back at End. End is Start if the
	// process does not know when the group gave them to another one, because it was silent for too long.
	Owned []Owned `json:"owned,omitempty"`
	// Lookups are answers of ListOffsets for a time.
	Lookups []Lookup `json:"lookups,omitempty"`
	// Replicas are the logs that brokers have at the end.
	Replicas []Replica `json:"replicas,omitempty"`
	// Compacted are partitions from which this operation read all that a compaction has left.
	Compacted []Compacted `json:"compacted,omitempty"`
	// Changed says whose rights were changed, and Attempts what somebody could do.
	Changed  *Change   `json:"changed,omitempty"`
	Attempts []Attempt `json:"attempts,omitempty"`
	// Broker is whose process starts.
	Broker int32 `json:"broker,omitempty"`
	// Copied says that the records of one partition were copied to another, all of them and each once.
	Copied []Copy `json:"copied,omitempty"`
}

// Record is a record in a partition.
type Record struct {
	// Key is the partition, such as "orders-3".
	Key string `json:"key"`
	// Offset is -1 if the client does not know it.
	Offset int64 `json:"offset"`
	// Value identifies the record: no other one in the same partition has it.
	Value int64 `json:"value"`

	// Time is the record's timestamp in milliseconds, 0 if it does not matter.
	Time int64 `json:"time,omitempty"`
	// Name is the record's own key, in a compacted topic. Tombstone marks a record without a value.
	Name      string `json:"name,omitempty"`
	Tombstone bool   `json:"tombstone,omitempty"`
	// Producer and Epoch are the producer's id and epoch, if the client knows them.
	Producer int64 `json:"producer,omitempty"`
	Epoch    int16 `json:"epoch,omitempty"`
	// From is the value of the record that this one is a copy of.
	From int64 `json:"from,omitempty"`
}

// Bounds are the ends of a partition by the word of its leader.
type Bounds struct {
	Key         string `json:"key"`
	LeaderEpoch int32  `json:"leader_epoch"`
	High        int64  `json:"high"`   // high watermark
	Stable      int64  `json:"stable"` // last stable offset
	// Committed marks a fetch with read_committed. Op.Poll has what it returned.
	Committed bool `json:"committed,omitempty"`
}

// GroupOffset is where a group continues in a partition.
type GroupOffset struct {
	Group  string `json:"group"`
	Key    string `json:"key"`
	Offset int64  `json:"offset"`
}

// Owned is a partition that a member of a group reads.
type Owned struct {
	Group string `json:"group"`
	Key   string `json:"key"`
}

// Lookup is the first offset whose record has at least a timestamp, or -1.
type Lookup struct {
	Key    string `json:"key"`
	Time   int64  `json:"time"`
	Offset int64  `json:"offset"`
}

// Replica is a log as one broker has it.
type Replica struct {
	Key    string `json:"key"`
	Broker int32  `json:"broker"`
	High   int64  `json:"high"` // high watermark
	// Stored is the offset below which the log has left its records to tiered storage. Each replica has its own.
	Stored int64 `json:"stored,omitempty"`
	// Sums has a checksum for each batch, by its base offset.
	Sums map[int64]uint64 `json:"sums"`
}

// Compacted is a partition after a compaction.
type Compacted struct {
	Key string `json:"key"`
	// Horizon is the offset before which no tombstones are left.
	Horizon int64 `json:"horizon"`
}

// Copy names two partitions.
type Copy struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// Write appends operations to a history file.
func Write(w io.Writer, ops ...Op) error {
	b := bufio.NewWriter(w)
	e := json.NewEncoder(b)
	for i := range ops {
		if err := e.Encode(&ops[i]); err != nil {
			return fmt.Errorf("write operation %d of the history: %w", i, err)
		}
	}
	return b.Flush()
}

// Read reads a history file.
func Read(r io.Reader) (ops []Op, err error) {
	d := json.NewDecoder(bufio.NewReader(r))
	for {
		var o Op
		if err := d.Decode(&o); errors.Is(err, io.EOF) {
			return ops, nil
		} else if err != nil {
			return nil, fmt.Errorf("operation %d of the history: %w", len(ops)+1, err)
		}
		if o.Type != OK && o.Type != Fail && o.Type != Info {
			return nil, fmt.Errorf("operation %d of the history has the type %q; it must be ok, fail or info", len(ops)+1, o.Type)
		}
		ops = append(ops, o)
	}
}
