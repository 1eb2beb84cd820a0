package coordinator

import "github.com/klamm/klamm/internal/foundation/config"

// ConfigKeys returns the configuration keys of the topic of groups and of running
// shards. Those of groups themselves are in group.ConfigKeys.
func ConfigKeys() []config.Key {
	const own = "each shard has a goroutine while there is work, and writes everything that is queued with one write"
	broker := func(name string, kind config.Kind, value, doc string) config.Key {
		return config.Key{Name: name, Scope: config.Broker, Kind: kind, Default: value, Doc: doc}
	}
	inert := func(k config.Key, reason string) config.Key {
		k.NoEffect = reason
		return k
	}
	check := func(k config.Key, f func(string) error) config.Key {
		k.Check = f
		return k
	}
	buffer := inert(check(broker("group.coordinator.cached.buffer.max.bytes", config.Int, "1048588",
		"The largest buffer in bytes that a coordinator keeps between writes."), config.Positive()), own)
	buffer.Update = config.ClusterWide
	shareBuffer := buffer
	shareBuffer.Name, shareBuffer.Doc = "share.coordinator.cached.buffer.max.bytes", "The largest buffer in bytes that a coordinator of share groups' state keeps between writes."
	return []config.Key{
		check(broker("offsets.commit.timeout.ms", config.Int, "5000",
			"How long in milliseconds a change of a group or its offsets may wait for replication before the client is asked to retry."), config.Positive()),
		check(broker("offsets.load.buffer.size", config.Int, "5242880",
			"How many bytes are read at a time when groups and offsets are loaded from their log."), config.Positive()),
		check(broker("offsets.topic.num.partitions", config.Int, "50",
			"How many partitions the topic of groups and offsets is created with. More partitions spread groups over more brokers."), config.Positive()),
		check(broker("offsets.topic.replication.factor", config.Short, "3",
			"How many replicas the topic of groups and offsets is created with. If the key is not set, 3, or as many as there are brokers."), config.Positive()),
		check(broker("offsets.topic.segment.bytes", config.Int, "104857600",
			"The segment size in bytes of the topic of groups and offsets. When a segment is full, the current state is written again and older segments are deleted."), config.Positive()),
		inert(broker("offsets.topic.compression.codec", config.Int, "0",
			"The number of the compression codec for the topic of groups and offsets."), "its batches are small and not compressed; compressed ones can be read"),
		inert(check(broker("group.coordinator.threads", config.Int, "4",
			"How many threads run the coordinators of groups."), config.Positive()), own),
		inert(check(broker("group.coordinator.background.threads", config.Int, "2",
			"How many threads do the long work of coordinators of groups."), config.Positive()), own),
		inert(check(broker("group.coordinator.append.linger.ms", config.Int, "-1",
			"How long in milliseconds changes of groups are collected before they are written. -1 lets the coordinator choose."), config.AtLeast(-1)), own),
		buffer,
		check(broker("transaction.state.log.num.partitions", config.Int, "50",
			"How many partitions the topic of transactions is created with. More partitions spread transactions over more brokers."), config.Positive()),
		check(broker("transaction.state.log.replication.factor", config.Short, "3",
			"How many replicas the topic of transactions is created with. If the key is not set, 3, or as many as there are brokers."), config.Positive()),
		check(broker("transaction.state.log.min.isr", config.Int, "2",
			"The min.insync.replicas that the topic of transactions is created with."), config.Positive()),
		check(broker("transaction.state.log.segment.bytes", config.Int, "104857600",
			"The segment size in bytes of the topic of transactions. When a segment is full, the current state is written again and older segments are deleted."), config.Positive()),
		check(broker("share.coordinator.state.topic.num.partitions", config.Int, "50",
			"How many partitions the topic with the state of share groups is created with. More partitions spread the state over more brokers."), config.Positive()),
		check(broker("share.coordinator.state.topic.replication.factor", config.Short, "3",
			"How many replicas the topic with the state of share groups is created with. If the key is not set, 3, or as many as there are brokers."), config.Positive()),
		check(broker("share.coordinator.state.topic.min.isr", config.Short, "2",
			"The min.insync.replicas that the topic with the state of share groups is created with."), config.Positive()),
		check(broker("share.coordinator.state.topic.segment.bytes", config.Int, "104857600",
			"The segment size in bytes of the topic with the state of share groups. When a segment is full, the current state is written again and older segments are deleted."), config.Positive()),
		check(broker("share.coordinator.load.buffer.size", config.Int, "5242880",
			"How many bytes are read at a time when the state of share groups is loaded from its log."), config.Positive()),
		check(broker("share.coordinator.write.timeout.ms", config.Int, "5000",
			"How long in milliseconds a change of a share group's state may wait for replication before it fails."), config.Positive()),
		inert(broker("share.coordinator.state.topic.compression.codec", config.Int, "0",
			"The number of the compression codec for the topic with the state of share groups."), "its batches are small and not compressed; compressed ones can be read"),
		inert(check(broker("share.coordinator.threads", config.Int, "1",
			"How many threads run the coordinators of share groups' state."), config.Positive()), own),
		inert(check(broker("share.coordinator.append.linger.ms", config.Int, "-1",
			"How long in milliseconds changes of share groups' state are collected before they are written. -1 lets the coordinator choose."), config.AtLeast(-1)), own),
		shareBuffer,
	}
}
