// Package lookup is what brokers and clients share about finding records by their keys. A client sends a [Query] as JSON in
// the field tagged.Lookup of a ListOffsets request without topics, and the response has the [Answer] in the same field.
// Apache Kafka and earlier releases ignore the field.
//
// A leader searches backwards, and stops when its budget is spent. The client then asks again for the rest.
package lookup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// MaxPartitions is how many partitions a query may have.
const MaxPartitions = 256

// maxCommas is more than a client's query of tagged.MaxQueryBytes has, in which a form takes at least 13 bytes.
const maxCommas = 90_000

// FromEnd is the Before of a search that begins at the end of the partition.
const FromEnd = -1

// Query asks a leader for the records of some keys in one topic.
type Query struct {
	Topic string `json:"topic"`
	// Keys has the forms of each key.
	Keys [][]Form `json:"keys"`
	// All asks for every record below the high watermark, also in transactions that are aborted or open. Otherwise the answer
	// has the last committed record of each key in the offsets that were searched.
	All        bool    `json:"all,omitempty"`
	Partitions []Range `json:"partitions"`
}

// ParseQuery decodes a query of at most tagged.MaxQueryBytes, and checks its limits.
func ParseQuery(encoded []byte) (*Query, error) {
	// Each element of a list takes far more memory than its two or three bytes.
	if n := bytes.Count(encoded, []byte(",")); n > maxCommas {
		return nil, fmt.Errorf("it has %d elements, and the limit is %d", n, maxCommas)
	}

	q := &Query{}
	if err := json.Unmarshal(encoded, q); err != nil {
		return nil, errors.New("it is not the expected JSON") // the decoder's error can quote a key
	}
	if len(q.Partitions) > MaxPartitions {
		return nil, fmt.Errorf("it has %d partitions, and the limit is %d", len(q.Partitions), MaxPartitions)
	}

	for _, r := range q.Partitions {
		if r.From < 0 || r.Before < FromEnd {
			return nil, fmt.Errorf("partition %d has a negative offset", r.Partition)
		}
	}
	return q, nil
}

// Form is one way in which a key may have been written.
type Form struct {
	Bytes []byte `json:"bytes"`
	// With names a header that the record must have, and Without one that it must lack. A serializer that puts the schema's
	// id into a header writes keys that look like others without a schema.
	With    string `json:"with,omitempty"`
	Without string `json:"without,omitempty"`
}

// Range is the offsets to search in one partition.
type Range struct {
	Partition int32 `json:"partition"`
	// LeaderEpoch is the one that the client knows, or -1.
	LeaderEpoch int32 `json:"epoch"`
	From        int64 `json:"from"`
	// Before is the offset after the last one, or FromEnd.
	Before int64 `json:"before"`
}

// Answer has a result for each partition of a Query, in the same order.
type Answer struct {
	// TopicID tells a client that the topic was deleted and created again.
	TopicID []byte   `json:"topicId,omitempty"`
	Results []Result `json:"results"`
}

// Result is how far the search of one partition has come, and what it has found. With an ErrorCode, the rest is zero.
type Result struct {
	ErrorCode int16 `json:"error,omitempty"`
	// Start is the partition's first offset. End is its last stable offset, or the high watermark for Query.All.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// HighWatermark is above End while a transaction is open.
	HighWatermark int64 `json:"highWatermark"`
	// Reached is the first offset that was searched. The search is complete if that is the range's From or Start, or if each
	// key has its last record. Otherwise it is the Before of the next query.
	Reached int64 `json:"reached"`
	// Scan says that the leader cannot search before Reached, because those records are in the store of tiered storage, or
	// damaged. The client fetches them.
	Scan bool `json:"scan,omitempty"`
	// Sealed is where the last segment began after the search. Compaction has seen no record from there on. If it has seen
	// records after the range, they may have replaced records in it, and the client has to search them too.
	Sealed int64 `json:"sealed"`
	// Batches are the records that were found, each in a batch of its own with the header of the stored one.
	Batches [][]byte `json:"batches,omitempty"`
}
