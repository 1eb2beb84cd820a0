// Package keys finds the records of a topic by their keys. An [Encoder] turns a key as a user types it into the bytes that
// it may have. [Last] returns the last committed record of such keys, and [Each] all their records. [Latest]
// passes on the last record of every key.
//
// Last and Each ask every partition, because the producer's partitioner is unknown and the topic may have grown. Klamm's leaders
// answer from an index. The client scans what they cannot search, and everything on Apache Kafka, from the end backwards.
// A search that cannot be completed is an error, and never a missing key.
package keys
