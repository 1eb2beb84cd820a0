// Package snapshot reads and writes the snapshots of an Iceberg table: which files they have, which of their rows are
// deleted, and when they expire. It commits nothing itself.
package snapshot
