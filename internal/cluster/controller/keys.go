package controller

import (
	"math"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/slowdisk"
)

// Names of topic configs that decisions depend on.
const (
	minInsyncReplicas     = "min.insync.replicas"
	uncleanLeaderElection = "unclean.leader.election.enable"
	flushBeforeAck        = "flush.before.ack"
)

// KeyDurableSince is not a config but a note of the controller among them: the offset at which a topic, or the default of all
// topics, became durable. Earlier records were perhaps never synced by brokers that have run since then.
const KeyDurableSince = "klamm.durable.since"

// defaultReplicationFactor is the broker config that counts if it is set in the controller's file.
const defaultReplicationFactor = "default.replication.factor"

// recoveryTimeout is the broker config that says how long an election waits for more logs to compare.
const recoveryTimeout = "klamm.unclean.recovery.timeout.ms"

// Configs that say over which time clients' quotas for creating and deleting partitions are measured.
const (
	quotaSamples    = "controller.quota.window.num"
	quotaSampleSize = "controller.quota.window.size.seconds"
)

// ConfigKeys returns the broker keys of the controller. The topic keys min.insync.replicas and
// unclean.leader.election.enable are defined with the other topic keys.
func ConfigKeys() []config.Key {
	return append(tokenKeys(), []config.Key{
		{Name: "num.partitions", Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Range(1, math.MaxInt32),
			Doc: "The number of partitions of topics that are created without one."},
		{Name: defaultReplicationFactor, Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Range(1, math.MaxInt16),
			Doc: "The replication factor of topics that are created without one. If it is not set, they get 3 replicas, or one on each broker if there are fewer."},
		{Name: "delete.topic.enable", Scope: config.Broker, Kind: config.Boolean, Default: "true",
			Doc: "Whether topics can be deleted."},
		{Name: KeyDeleteRetention, Scope: config.Broker, Kind: config.Long, Default: "86400000", Check: config.AtLeast(0), Update: config.ClusterWide,
			Doc: "How long a deleted topic can be restored with klamm topic restore, in milliseconds. It goes earlier if the disk gets full. 0 deletes topics for good, as Apache Kafka does."},
		{Name: minInsyncReplicas, Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Range(1, math.MaxInt32), Update: config.ClusterWide,
			Doc: "How many replicas must be in sync before the broker accepts records with acks=all, for topics that do not set their own. A topic with fewer replicas needs all of them. Topics with three or more replicas get their own value 2, unless this is set. The file's value counts only when the first controller of a cluster starts; change it later for all brokers."},
		{Name: uncleanLeaderElection, Scope: config.Broker, Kind: config.Boolean, Default: "false", Update: config.ClusterWide,
			Doc: "Whether a replica that is not in sync may become the leader if no other replica is available, which can lose records."},
		{Name: "broker.session.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "9000", Check: config.Range(1, math.MaxInt32),
			Doc: "How long the controller waits for a broker's heartbeat before it fences the broker, in milliseconds."},
		{Name: recoveryTimeout, Scope: config.Broker, Kind: config.Int, Default: "15000", Check: config.Range(0, math.MaxInt32),
			Doc: "How long a partition without a leader waits for its other replicas when only one has returned from a crash, in milliseconds. " +
				"That one may have been restored from a snapshot, which only a comparison of the logs shows."},
		{Name: "auto.leader.rebalance.enable", Scope: config.Broker, Kind: config.Boolean, Default: "true",
			Doc: "Whether leadership returns to the preferred replicas by itself, a few seconds after they are in sync again."},
		{Name: slowdisk.KeyEnable, Scope: config.Broker, Kind: config.Boolean, Default: "true", Update: config.ClusterWide,
			Since: "0.7",
			Doc: "Whether a disk that is far slower than its peers gives up its leaderships, and leaves the in-sync replicas " +
				"of partitions that can spare it. Otherwise every write with acks=all waits for it."},
		{Name: quotaSamples, Scope: config.Broker, Kind: config.Int, Default: "11", Check: config.Positive(),
			Doc: "The number of samples that the quota controller_mutation_rate is based on. A client can create and delete at once as many partitions as its quota allows in all of them."},
		{Name: quotaSampleSize, Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Positive(),
			Doc: "The length of a sample for the quota controller_mutation_rate, in seconds."},
		{Name: "broker.heartbeat.interval.ms", Scope: config.Broker, Kind: config.Int, Default: "2000", Check: config.Range(1, math.MaxInt32),
			Doc: "How often a broker sends a heartbeat to the controller, in milliseconds."},
	}...)
}
