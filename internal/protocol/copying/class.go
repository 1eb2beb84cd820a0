// Package copying decides which settings the copy of a topic, a group or a cluster gets. Each key has a [Class], and each
// kind of copy is a [Filter] of classes.
//
// The classes are not fields of the keys' declarations, because most copies are made by clients, which do not link the
// broker and also meet the keys of other brokers. A test in nodeconfig fails for a declared key that has no class here.
package copying

import "strings"

// Class says what a key means for a copy.
type Class uint8

// The classes of keys.
const (
	// Plain keys suit every copy.
	Plain Class = 1 << iota
	// Retaining keys decide which records a topic accepts and keeps. A copy with records needs their values even if the
	// original inherits them from its brokers.
	Retaining
	// Storage keys say how a cluster replicates and stores a topic.
	Storage
	// Delaying keys make the scheduler deliver a topic's records.
	Delaying
	// Owner keys name the principal whose rights a setting uses. The brokers add them.
	Owner
	// Mirroring keys tie a topic, by its name, to a mirror of its cluster.
	Mirroring
	// State keys record what is happening to the original: a move, a restore, or a note of the controller.
	State
)

// retaining has the Retaining keys, each with the broker key that sets its default at run time.
var retaining = map[string]string{
	"cleanup.policy":                  "log.cleanup.policy",
	"compression.type":                "compression.type",
	"delete.retention.ms":             "log.cleaner.delete.retention.ms",
	"max.compaction.lag.ms":           "log.cleaner.max.compaction.lag.ms",
	"max.decompressed.message.bytes":  "max.decompressed.message.bytes",
	"max.message.bytes":               "message.max.bytes",
	"message.timestamp.after.max.ms":  "log.message.timestamp.after.max.ms",
	"message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
	"message.timestamp.type":          "log.message.timestamp.type",
	"min.compaction.lag.ms":           "log.cleaner.min.compaction.lag.ms",
	"retention.bytes":                 "log.retention.bytes",
	"retention.ms":                    "log.retention.ms",
}

// classes has all other keys of topics and groups, and those of brokers and quotas that are State.
var classes = map[string]Class{
	"follower.replication.throttled.replicas": State,
	"klamm.durable.since":                     State,
	"klamm.remote.restore.from":               State,
	"klamm.remote.restore.take.over":          State,
	"klamm.team.storage_full":                 State,
	"leader.replication.throttled.replicas":   State,

	"klamm.mirror.epoch":      Mirroring,
	"klamm.mirror.name":       Mirroring,
	"klamm.mirror.promoting":  Mirroring,
	"klamm.mirror.source.ids": Mirroring,
	"klamm.mirror.standby":    Mirroring,

	"klamm.delay.owner":            Owner,
	"klamm.share.deadletter.owner": Owner,

	"klamm.delay.target": Delaying,

	"file.delete.delay.ms":            Storage,
	"flush.before.ack":                Storage,
	"flush.messages":                  Storage,
	"flush.ms":                        Storage,
	"index.interval.bytes":            Storage,
	"klamm.remote.upload.interval.ms": Storage,
	"local.retention.bytes":           Storage,
	"local.retention.ms":              Storage,
	"min.insync.replicas":             Storage,
	"preallocate":                     Storage,
	"remote.copy.lag.bytes":           Storage,
	"remote.copy.lag.ms":              Storage,
	"remote.log.copy.disable":         Storage,
	"remote.log.delete.on.disable":    Storage,
	"remote.storage.enable":           Storage,
	"segment.index.bytes":             Storage,
	"unclean.leader.election.enable":  Storage,

	"compression.gzip.level":                Plain,
	"compression.lz4.level":                 Plain,
	"compression.zstd.level":                Plain,
	"confluent.key.schema.validation":       Plain,
	"confluent.key.subject.name.strategy":   Plain,
	"confluent.value.schema.validation":     Plain,
	"confluent.value.subject.name.strategy": Plain,
	"errors.deadletterqueue.group.enable":   Plain,
	"klamm.backup.include":                  Plain,
	"klamm.check.compressed.batches":        Plain,
	"klamm.dedup.max.ids":                   Plain,
	"klamm.dedup.window.ms":                 Plain,
	"klamm.delay.max.ms":                    Plain,
	"klamm.key.payload.validation":          Plain,
	"klamm.queue.enable":                    Plain,
	"klamm.queue.finished.retention.ms":     Plain,
	"klamm.queue.ttl.ms":                    Plain,
	"klamm.value.payload.validation":        Plain,
	"min.cleanable.dirty.ratio":             Plain,
	"segment.bytes":                         Plain,
	"segment.jitter.ms":                     Plain,
	"segment.ms":                            Plain,

	// Keys of groups.
	"consumer.assignment.interval.ms":           Plain,
	"consumer.heartbeat.interval.ms":            Plain,
	"consumer.session.timeout.ms":               Plain,
	"errors.deadletterqueue.copy.record.enable": Plain,
	"errors.deadletterqueue.topic.name":         Plain,
	"klamm.queue.max.run.ms":                    Plain,
	"klamm.queue.paused":                        Plain,
	"klamm.share.max.waiting.records":           Plain,
	"klamm.share.ordering":                      Plain,
	"klamm.share.redelivery.delay.max.ms":       Plain,
	"klamm.share.redelivery.delay.ms":           Plain,
	"klamm.streams.warmup.replicas":             Plain,
	"share.assignment.interval.ms":              Plain,
	"share.auto.offset.reset":                   Plain,
	"share.delivery.count.limit":                Plain,
	"share.heartbeat.interval.ms":               Plain,
	"share.isolation.level":                     Plain,
	"share.partition.max.record.locks":          Plain,
	"share.record.lock.duration.ms":             Plain,
	"share.renew.acknowledge.enable":            Plain,
	"share.session.timeout.ms":                  Plain,
	"streams.assignment.interval.ms":            Plain,
	"streams.assignor.name":                     Plain,
	"streams.heartbeat.interval.ms":             Plain,
	"streams.initial.rebalance.delay.ms":        Plain,
	"streams.num.standby.replicas":              Plain,
	"streams.rack.aware.assignment.tags":        Plain,
	"streams.session.timeout.ms":                Plain,
}

// storagePrefixes begin the Storage keys that only other brokers or later releases have.
var storagePrefixes = []string{
	"remote.", "klamm.remote.", "klamm.backup.", "confluent.tier.", "confluent.placement.",
	"redpanda.remote.", "redpanda.leaders.", "retention.local.", "initial.retention.", "write.caching", "flush.bytes",
}

// Lookup returns the class that was chosen for a key.
func Lookup(key string) (Class, bool) {
	if retaining[key] != "" {
		return Retaining, true
	}

	class, ok := classes[key]
	return class, ok
}

// ClassOf returns the class of any key. An unknown key is Plain, unless its name shows that it is about storage.
func ClassOf(key string) Class {
	if class, ok := Lookup(key); ok {
		return class
	}

	for _, prefix := range storagePrefixes {
		if strings.HasPrefix(key, prefix) {
			return Storage
		}
	}
	return Plain
}
