// Package producer keeps the state of a log's idempotent and transactional producers: epochs, sequence numbers and open
// transactions.
//
// A [Table] checks batches by Kafka's rules and applies them (table.go, txn.go). It has the active producers in the heap, and
// moves the others to cache files in the partition's directory (eviction.go, idle.go). If such a file turns out to be damaged,
// [Table.Damaged] says so, and the owner builds a new table from the log (repair.go).
package producer
