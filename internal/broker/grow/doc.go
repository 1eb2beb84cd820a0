// Package grow keeps the order of keys while a topic gets more partitions. DESIGN.md has the steps and their limits.
//
// Each broker watches the connections that write to a growing topic (watch.go). The leader of the topic's first partition
// surveys all brokers (survey.go), decides from their reports (judge.go), and asks the controller to store the result
// (engine.go). All durable state is metadata.Growth, so any broker can take over.
package grow
