// Package broker is the layer of partitions, coordinators and Kafka's APIs.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - isr: the machine for one partition's leadership, in-sync replicas and high watermark (state.go)
//   - replica: the partitions on this broker, as leader and as follower; hosts isr, lifecycle and idset (DESIGN.md)
//   - machine: the contract between coordinator and the machines that it hosts (machine.go)
//   - group: the machine for one shard of groups of every type, and their offsets (DESIGN.md, machine.go)
//   - txn: the machine for one shard of transactional ids and their transactions (machine.go, end.go)
//   - sharestate: the machine for one shard of the state of share groups: what was delivered from a partition, and
//     how often (decide.go)
//   - coordinator: runs a machine on each partition of a topic: group on __consumer_offsets, txn on
//     __transaction_state, and sharestate on __share_group_state; routes markers and share state between brokers
//     (DESIGN.md)
//   - share: the machine for one share partition: which records a share group still has to process, and who holds
//     them (partition.go, acquire.go)
//   - delivery: gives the records of this broker's partitions to the members of share groups, and writes dead
//     letters; hosts share (set.go, partition.go)
//   - lag: how far groups are behind, which of them are stuck, and the jobs of queues, for metrics and health
//     (surveyor.go, judge.go)
//   - grow: keeps the order of keys while a topic gets more partitions (DESIGN.md, judge.go)
//   - backup: snapshots of the metadata and of offsets in the store of tiered storage; checks the store, and tells
//     clients what a lost cluster has there (engine.go, catalog.go)
//   - eraser: carries out the erasures in the metadata, and keeps their lists in the store (DESIGN.md)
//   - tier: tiered storage: leaders upload and commit manifests, replicas delete what is uploaded, and consumers read
//     through a cache; marks and claims say who owns the objects (DESIGN.md, leader.go)
//   - barrier: finds an instant at which the high watermarks of all brokers stood still (barrier.go)
//   - cut: tells a standby where all partitions ended at such an instant (engine.go)
//   - restorepoint: takes restore points, the whole cluster at one instant, and restores from them (DESIGN.md,
//     checkpointer.go)
//   - telemetry: clients' own metrics (KIP-714): subscriptions, and what was pushed last (manager.go)
//   - rpc: the types that server and api exchange (call.go)
//   - server: listeners, connections, the order of replies, limits (DESIGN.md, conn.go)
//   - changes: what requests change and how that has ended, for the audit log (changes.go)
//   - api: Kafka's APIs: a small struct for each domain, and one table of all (table.go)
package broker
