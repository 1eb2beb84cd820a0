// Package commitlog keeps the logs of partitions on disk. A log consists of Kafka's record
// batches, byte for byte, in segment files.
//
// A [Dir] is one log directory, and a [Log] is one partition in it. In a durable log
// (Options.FlushBeforeAck), records count once they are synced, which [Bounds].Flushed tells.
// In other logs they count once they are written, as in Apache Kafka.
//
// Storage errors are KAFKA_STORAGE_ERROR. A full disk refuses appends until there is space.
// A failed fsync stops the directory, and [Dir.Run] returns it.
//
// The packages below this one have the files beside the segments, and the rules that need no I/O. None imports this one.
// DESIGN.md says how the package works, and docs/reference/format/ has the formats.
package commitlog
