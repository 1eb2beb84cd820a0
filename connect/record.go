package connect

import "time"

// Record is a record on its way into or out of Kafka. [Schema] describes the Go types of keys and values.
type Record struct {
	// Topic is the topic after transforms. A source leaves it empty to commit SourceOffset without writing a record.
	Topic string
	// Partition is the partition of the topic. A source leaves it nil to have it chosen by the key.
	Partition *int32
	// KeySchema describes Key. It is nil if the key has no schema.
	KeySchema *Schema
	// Key is nil if the record has none.
	Key any
	// ValueSchema describes Value. It is nil if the value has no schema.
	ValueSchema *Schema
	// Value is nil in a tombstone.
	Value any
	// Timestamp is the record's time. A source leaves it zero for the current time.
	Timestamp time.Time
	// Headers are in order, and may repeat a key.
	Headers []Header

	// SourcePartition names the part of a source that the record came from, such as a file or a table. Its values are strings,
	// numbers, booleans or nil. Records may share one map.
	SourcePartition map[string]any
	// SourceOffset is the position in SourcePartition after this record, with the same types of values. Only the last offset of
	// each partition in a result of Poll is stored, so the other records may leave it nil.
	SourceOffset map[string]any

	// Origin is where a sink's record was read. Transforms do not change it.
	Origin Position
}

// Header is one header of a record.
type Header struct {
	// Key is the header's name.
	Key string
	// Schema describes Value. It is nil if the value has no schema.
	Schema *Schema
	// Value is the header's value.
	Value any
}

// TopicPartition names a partition of a topic.
type TopicPartition struct {
	// Topic is the topic's name.
	Topic string
	// Partition is the partition's number.
	Partition int32
}

// Position is the place of a record in Kafka.
type Position struct {
	TopicPartition
	// Offset is the record's offset in its partition.
	Offset int64
}
