package replica

import "github.com/klamm/klamm/internal/foundation/config"

// Reasons why keys have no effect.
const (
	samples = "throttled rates hold on average, without samples"
	journal = "the journal of the log directory stores high watermarks"
	skips   = "a new follower always skips it"

	unlimited = "9223372036854775807"
)

// ConfigKeys returns the broker keys of replication.
func ConfigKeys() []config.Key {
	return []config.Key{
		{Name: "replica.lag.time.max.ms", Scope: config.Broker, Kind: config.Long, Default: "30000",
			Doc: "How long a follower may lag behind its leader before it leaves the in-sync replicas, in milliseconds."},
		{Name: "num.replica.fetchers", Scope: config.Broker, Kind: config.Int, Default: "1", Update: config.ClusterWide,
			Doc: "How many connections a broker uses to replicate from each other broker, for each log directory and durability class."},
		{Name: "replica.fetch.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "1048576", Check: config.AtLeast(0),
			Doc: "How many bytes of one partition a follower fetches at a time; a larger batch is still sent whole."},
		{Name: "replica.fetch.response.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "10485760", Check: config.AtLeast(0),
			Doc: "How many bytes a follower fetches in one request; a larger batch is still sent whole."},
		{Name: "replica.fetch.min.bytes", Scope: config.Broker, Kind: config.Int, Default: "1",
			Doc: "How many bytes a leader waits for before it responds to a follower, for at most replica.fetch.wait.max.ms."},
		{Name: "replica.fetch.wait.max.ms", Scope: config.Broker, Kind: config.Int, Default: "500",
			Doc: "How long a leader waits for new records before it responds to a follower, in milliseconds. " +
				"A follower that stays idle waits longer, for up to a third of replica.lag.time.max.ms, " +
				"and still gets new records at once."},
		{Name: "replica.fetch.backoff.ms", Scope: config.Broker, Kind: config.Int, Default: "1000", Check: config.AtLeast(0),
			Doc: "How long a follower waits before it retries a partition after an error, in milliseconds."},
		{Name: "replica.socket.timeout.ms", Scope: config.Broker, Kind: config.Int, Default: "30000",
			Doc: "How long a follower waits for its leader's response, in milliseconds."},
		{Name: "replica.socket.receive.buffer.bytes", Scope: config.Broker, Kind: config.Int, Default: "65536",
			Doc: "The size of the socket receive buffer of a follower's connection, in bytes.", NoEffect: samples},
		{Name: "leader.replication.throttled.rate", Scope: config.Broker, Kind: config.Long, Default: unlimited, Update: config.ClusterWide, Check: config.Positive(),
			Doc: "How many bytes per second this broker sends to throttled replicas that are not in sync; see leader.replication.throttled.replicas."},
		{Name: "follower.replication.throttled.rate", Scope: config.Broker, Kind: config.Long, Default: unlimited, Update: config.ClusterWide, Check: config.Positive(),
			Doc: "How many bytes per second this broker fetches for its throttled replicas that are not in sync; see follower.replication.throttled.replicas."},
		{Name: "replica.alter.log.dirs.io.max.bytes.per.second", Scope: config.Broker, Kind: config.Long, Default: unlimited, Update: config.ClusterWide, Check: config.Positive(),
			Doc: "How many bytes per second this broker copies when replicas move between its log directories."},
		{Name: "replica.high.watermark.checkpoint.interval.ms", Scope: config.Broker, Kind: config.Long, Default: "5000",
			Doc: "How often high watermarks are saved to disk, in milliseconds.", NoEffect: journal},
		{Name: "replica.selector.class", Scope: config.Broker, Kind: config.String, Null: true, Check: config.OneOf("", RackAware),
			Doc: "How the replica is chosen that a consumer reads from: " + RackAware + " chooses one in the consumer's rack (client.rack). If not set, consumers read from the leader."},
		{Name: "follower.fetch.last.tiered.offset.enable", Scope: config.Broker, Kind: config.Boolean, Default: "false", Update: config.ClusterWide,
			Doc: "Whether a new follower skips what is already in tiered storage.", NoEffect: skips},
		{Name: "replication.quota.window.num", Scope: config.Broker, Kind: config.Int, Default: "11", Check: config.Positive(),
			Doc: "How many samples the replication quota is measured over.", NoEffect: samples},
		{Name: "replication.quota.window.size.seconds", Scope: config.Broker, Kind: config.Int, Default: "1", Check: config.Positive(),
			Doc: "The length of one sample of the replication quota, in seconds.", NoEffect: samples},
	}
}
