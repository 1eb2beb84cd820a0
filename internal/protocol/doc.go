// Package protocol is the layer of bytes and values. Its packages start no goroutines.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - record: record batches in place, the two older formats, and the codecs (batch.go)
//   - tagged: the table of the tagged fields that Klamm adds to Kafka's messages, with their limits
//   - wire: Kafka's messages: codecs with budgets, generated from a schema (decoder.go, schema/)
//   - taskmeta: what streams' tasks commit with their offsets: clocks and progress in event time (metadata.go)
//   - jobs: which groups belong to jobs, so that their offsets never expire
//   - metadata: the cluster as an immutable value, and changes to it (image.go)
//   - releases: the feature level of each release
//   - balancing: what the balancer shares with clients: its keys and its status (status.go)
//   - slowdisk: what brokers, the controller and clients share about disks that are set aside (slowdisk.go)
//   - queue: what brokers and clients share about job queues: keys, the ids and expiry of jobs, and their counts
//   - dedup: what they share about topics that accept each id once
//   - delay: what brokers, the scheduler and clients share about delay topics: keys, headers and the checkpoint
//   - recurring: the schedules in a queue's delay topic: their headers, their state and their times
//     (checkpoint.go)
//   - mirroring: what brokers and the mirror share: the keys of a mirror topic, and the append that keeps offsets
//     (mirroring.go)
//   - tiering: what brokers, the controller and clients share about tiered storage: keys, the names and formats of
//     objects, and the status (format.go, names.go)
//   - erasure: the erased records of a partition, and batches without them (set.go)
//   - erasing: what brokers, the controller and clients share about requests to erase records (erasure.go)
//   - growth: what they share about a topic that gets more partitions and keeps the order of its keys
//   - cuts: where all partitions ended at one instant, as brokers tell a standby
//   - lookup: the query with which a client finds records by their keys, and its answer (lookup.go)
//   - points: what they share about restore points: keys, objects, the state in the metadata, and clients' queries
//     (format.go, queries.go)
//   - confidential: which records hold Connect's passwords, so that readers do not show them
//   - saturation: what brokers tell clients about disks that limit producers
//   - stuck: when a group counts as stuck, and what coordinators tell clients about that
//   - copying: which settings a clone, an import, a mirror or a restore gets (class.go, filter.go)
package protocol
