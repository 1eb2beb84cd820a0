// Package frontier tells readers where the topics of a captured database show a state that the database really had.
//
// A connector's frontier has an offset for each partition that it writes, at the end of one of the database's
// transactions, and what the connector knows about the copy of each table. The worker commits the changes of a frontier
// in the same transaction as the connector's records. docs/reference/format/frontiers.md describes the format.
package frontier

import (
	"hash/crc32"
	"time"
)

const (
	// TopicName is the compacted topic with the frontiers of all connectors that write to a cluster.
	TopicName = "_klamm-frontiers"
	// Partitions is the size of that topic. An open transaction of a crashed worker delays only the frontiers in its
	// partition.
	Partitions = 8
	// HeartbeatInterval is how often a running connector writes its frontier at least.
	HeartbeatInterval = 5 * time.Second
)

// ID names the task that owns a frontier.
type ID struct {
	// Group is the group.id of the workers.
	Group     string `json:"group"`
	Connector string `json:"connector"`
	Task      int    `json:"task"`
}

// Partition returns where the records of a frontier belong in a topic of some size. They need one order.
func (id ID) Partition(partitions int32) int32 {
	return int32(crc32.ChecksumIEEE([]byte(id.Group+"\x00"+id.Connector)) % uint32(min(partitions, Partitions)))
}

// Frontier is what one task has published. All times are in microseconds since 1970.
type Frontier struct {
	ID
	Head
	// Topics is by name, and Tables by the topic that the connector gives to a table's events, before any transform.
	Topics map[string]*Topic
	Tables map[string]*Table
}

// New returns a frontier without records.
func New(id ID) *Frontier {
	return &Frontier{ID: id, Topics: map[string]*Topic{}, Tables: map[string]*Table{}}
}

// State is what a task was doing when it last wrote its frontier.
type State string

// The states. A task that was killed stays Running, and its heartbeats end.
const (
	Running State = "running"
	Waiting State = "waiting" // for an outage to end
	Failed  State = "failed"
	Stopped State = "stopped"
)

// Head is the part of a frontier that each commit writes.
type Head struct {
	State State `json:"state"`
	// WrittenAt is the worker's time.
	WrittenAt int64 `json:"writtenAt"`
	// SourceTime is when the last complete transaction was committed, or when the task last found nothing to read.
	SourceTime int64 `json:"sourceTime,omitempty"`
	// Differences are about all tables.
	Differences []Difference `json:"differences,omitempty"`
}

// Topic has the offsets of one topic.
type Topic struct {
	// ID is the topic's id. Another topic of the same name may have other records at these offsets.
	ID         []byte    `json:"id"`
	Partitions []Offsets `json:"partitions"`
}

// Offsets say how far a task has written a partition.
type Offsets struct {
	// End is the offset after the last complete transaction of the database.
	End int64 `json:"end"`
	// Written is the offset after the task's last record. It is larger than End within a transaction of the database.
	Written int64 `json:"written"`
	// Markers is 1 if the marker of the task's own commit follows that record.
	Markers int64 `json:"markers,omitempty"`
}

// Copy is a way to copy a table's rows.
type Copy string

// The kinds of copies.
const (
	// Snapshot copies tables while the log waits.
	Snapshot Copy = "snapshot"
	// Incremental copies a table between the changes from the log.
	Incremental Copy = "incremental"
)

// Table is what a task knows about the copy of a table.
type Table struct {
	// Name is the table's name in the database, and Origin identifies its events.
	Name   string `json:"name"`
	Origin Origin `json:"origin"`
	// Topics are where its events have gone, after transforms. It is empty before the first event.
	Topics []string `json:"topics,omitempty"`
	// Excluded says that the task no longer captures the table.
	Excluded bool `json:"excluded,omitempty"`

	// Key has the columns of its events' keys, in the order of their names. It is nil if that is unknown.
	Key []string `json:"key,omitzero"`
	// Types has the database's type of each column whose events do not show how it compares. It is nil if that is unknown.
	Types map[string]string `json:"types,omitzero"`
	// Families has a word such as "text" for each column. Retyped says which of them has changed last, until the user accepts
	// that. A copy does not help, because readers have declared the old type.
	Families map[string]string `json:"families,omitempty"`
	Retyped  string            `json:"retyped,omitempty"`

	// Copying is empty unless a copy is unfinished at the frontier.
	Copying Copy `json:"copying,omitempty"`
	// Replaced is when the last complete snapshot began. Rows that were captured earlier are no longer in the table.
	Replaced int64 `json:"replaced,omitempty"`
	// Differences count only if they were noticed after the time Repaired. That also holds for those in the head.
	Differences []Difference `json:"differences,omitempty"`
	Repaired    int64        `json:"repaired,omitempty"`

	// Progress is only for the task.
	Progress CopyProgress `json:"progress,omitzero"`
}

// CopyProgress has the steps of a copy that the frontier has not reached yet.
type CopyProgress struct {
	// Began is the start of a running copy of all rows, or 0.
	Began int64 `json:"began,omitempty"`
	// Lossy says that a transform has dropped an event since then, so a missing row proves nothing.
	Lossy bool `json:"lossy,omitempty"`
	// Repaired and Replaced become the table's, and Ended clears Copying, at the end of the next transaction.
	Repaired int64 `json:"repaired,omitempty"`
	Replaced int64 `json:"replaced,omitempty"`
	Ended    bool  `json:"ended,omitempty"`
}

// Difference is a reason why a topic may not have the rows of its table.
type Difference struct {
	At     int64  `json:"at"`
	Reason string `json:"reason"`
}

// Origin identifies the connector and the table of a change event. Several may share a topic.
type Origin = uint32

// AnyOrigin stands for rows whose origin was not kept. OriginOf never returns it.
const AnyOrigin Origin = 0

// OriginOf returns the origin for the fields name, schema or db, and table in the source of an event.
func OriginOf(server, schema, table string) Origin {
	// FNV-1a, written out so that an event costs no allocation.
	const basis, prime = 2166136261, 16777619

	sum := uint32(basis)
	for _, part := range [...]string{server, schema, table} {
		for i := range len(part) {
			sum = (sum ^ uint32(part[i])) * prime
		}
		sum *= prime
	}

	return max(sum, 1)
}

// TopicsOf returns where the events of a table go, as far as that is known. key is its key in Frontier.Tables.
func (t *Table) TopicsOf(key string) []string {
	if len(t.Topics) == 0 {
		return []string{key}
	}

	return t.Topics
}
