// Package java runs the connectors that need a Java plugin, on Apache Kafka's own Connect worker.
//
// Each of Klamm's workers starts one JVM while it is needed (supervisor.go, process.go). The JVMs form a group of their
// own, which spreads the tasks. They accept only clients with a certificate of their own authority (authority.go).
//
// Klamm's config topic is the only record of what should run. The config topic of the JVMs is a copy, which Klamm writes
// directly (definitions.go), and it reads their status topic directly too (report.go). So connectors can be listed,
// paused and deleted while no JVM runs, and the copy is corrected before a JVM starts, for example after a restore.
// The REST API is used only for what needs a plugin's code (api.go).
//
// A connector that keeps ending the JVMs is found by trials, and stopped in the copy (isolation.go, trials.go, evidence.go).
//
// Both kinds of workers use the same offset topic. A takeover, a return to Java's workers and a connector that changes
// its runtime therefore copy no offsets. The exception is a standalone worker with a file for offsets (offsetfile.go).
package java
