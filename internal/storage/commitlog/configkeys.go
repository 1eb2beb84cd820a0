package commitlog

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// The reasons why keys have no effect.
const (
	uploadsRanges = "records are uploaded by size and by klamm.remote.upload.interval.ms, not by segment"
	ownIndex      = "Klamm keeps indexes in memory, where they grow with the log"
)

// TopicConfigKeys returns the keys of topics. Most of them are options of a log.
// The few that other packages obey are here to keep the list complete.
func TopicConfigKeys() []config.Key {
	codecs, policies, timestampTypes, gzipLevel := checks()
	keys := []config.Key{
		{Name: "cleanup.policy", Scope: config.Topic, Kind: config.List, Default: "delete", Synonyms: []string{"log.cleanup.policy"}, Check: policies,
			Doc: "What happens to old records: delete removes them by age and size, compact keeps the last record of each key. Both can be set; an empty list keeps everything."},
		{Name: "compression.gzip.level", Scope: config.Topic, Kind: config.Int, Default: "-1", Synonyms: []string{"compression.gzip.level"}, Check: gzipLevel,
			Doc: "The compression level if compression.type is gzip, from 1 to 9; -1 means the codec's default."},
		{Name: "compression.lz4.level", Scope: config.Topic, Kind: config.Int, Default: "9", Synonyms: []string{"compression.lz4.level"}, Check: config.Range(1, 17),
			Doc: "The compression level if compression.type is lz4."},
		{Name: "compression.type", Scope: config.Topic, Kind: config.String, Default: "producer", Synonyms: []string{"compression.type"}, Check: codecs,
			Doc: "The codec that the broker stores batches in. With producer, it keeps the codec that each producer chose, which costs no processor time."},
		{Name: "compression.zstd.level", Scope: config.Topic, Kind: config.Int, Default: "3", Synonyms: []string{"compression.zstd.level"}, Check: config.Range(-131072, 22),
			Doc: "The compression level if compression.type is zstd."},
		{Name: "delete.retention.ms", Scope: config.Topic, Kind: config.Long, Default: "86400000", Synonyms: []string{"log.cleaner.delete.retention.ms"}, Check: config.NotNegative(),
			Doc: "How long tombstones are kept in a compacted topic, in milliseconds."},
		{Name: "file.delete.delay.ms", Scope: config.Topic, Kind: config.Long, Default: "60000", Synonyms: []string{"log.segment.delete.delay.ms"}, Check: config.NotNegative(),
			Doc: "How long a deleted segment stays on disk under another name, in milliseconds. A full disk frees it at once."},
		{Name: "flush.before.ack", Scope: config.Topic, Kind: config.Boolean, Default: "true", Synonyms: []string{"log.flush.before.ack"},
			Doc: "Whether the broker confirms records with acks=all only once they are on disk (fsync). With false it confirms them once they are written to the page cache, as Apache Kafka does."},
		{Name: "flush.messages", Scope: config.Topic, Kind: config.Long, Default: "9223372036854775807", Synonyms: []string{"log.flush.interval.messages"}, Check: config.Positive(),
			Doc: "The number of records after which the log is flushed to disk before the broker responds; with 1, it flushes before every response."},
		{Name: "flush.ms", Scope: config.Topic, Kind: config.Long, Default: "9223372036854775807", Synonyms: []string{"log.flush.interval.ms"}, Check: config.NotNegative(),
			Doc: "How long records may stay unflushed, in milliseconds."},
		{Name: "follower.replication.throttled.replicas", Scope: config.Topic, Kind: config.List, Default: "", Check: throttled,
			Doc: "The replicas, as partition:broker pairs or * for all, that fetch at follower.replication.throttled.rate while they are not in sync."},
		{Name: "index.interval.bytes", Scope: config.Topic, Kind: config.Int, Default: "4096", Synonyms: []string{"log.index.interval.bytes"}, Check: config.NotNegative(),
			Doc: "How many bytes of the log each entry of the offset index covers; at least 16 KiB."},
		{Name: "klamm.check.compressed.batches", Scope: config.Topic, Kind: config.Boolean, Default: "true", Synonyms: []string{"klamm.check.compressed.batches"},
			Doc: "Whether the broker decompresses batches when they arrive, to refuse those that consumers could not read. With false it saves processor time and trusts the producers."},
		{Name: tiering.KeyRestoreFrom, Scope: config.Topic, Kind: config.String, Default: "", Check: restoreSource, Since: "0.5",
			Doc: "The topic in the store, as CLUSTER-ID/TOPIC-ID, whose records a new tiered topic begins with. " +
				"klamm topic restore --from-store sets it."},
		{Name: tiering.KeyTakeOver, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.5",
			Doc: "Whether a topic that was restored from the store deletes the original's objects once it no longer " +
				"needs them. Set it only if the original cluster is gone."},
		{Name: tiering.KeyUploadInterval, Scope: config.Topic, Kind: config.Long, Default: "900000", Since: "0.5",
			Synonyms: []string{tiering.KeyUploadInterval}, Check: config.Positive(),
			Doc: "The longest time between two uploads of a tiered partition that has new records, in milliseconds. " +
				"It bounds what a restore loses."},
		{Name: "leader.replication.throttled.replicas", Scope: config.Topic, Kind: config.List, Default: "", Check: throttled,
			Doc: "The replicas, as partition:broker pairs or * for all, that leaders serve at leader.replication.throttled.rate while they are not in sync."},
		{Name: "local.retention.bytes", Scope: config.Topic, Kind: config.Long, Default: "-2", Synonyms: []string{"log.local.retention.bytes"}, Check: config.AtLeast(-2),
			Doc: "How many bytes of a partition with tiered storage stay on the local disk; " +
				"-2 means as many as retention.bytes says."},
		{Name: "local.retention.ms", Scope: config.Topic, Kind: config.Long, Default: "-2", Synonyms: []string{"log.local.retention.ms"}, Check: config.AtLeast(-2),
			Doc: "How long records of a topic with tiered storage stay on the local disk, in milliseconds; " +
				"-2 means as long as retention.ms says."},
		{Name: "max.compaction.lag.ms", Scope: config.Topic, Kind: config.Long, Default: "9223372036854775807", Synonyms: []string{"log.cleaner.max.compaction.lag.ms"}, Check: config.Positive(),
			Doc: "The longest time that a record may stay uncompacted, in milliseconds."},
		{Name: "max.decompressed.message.bytes", Scope: config.Topic, Kind: config.Int, Default: "2147483639", Synonyms: []string{"max.decompressed.message.bytes"}, Check: config.Positive(),
			Doc: "The maximum size of a record in a compressed batch, in bytes."},
		{Name: "max.message.bytes", Scope: config.Topic, Kind: config.Int, Default: "1048588", Synonyms: []string{"message.max.bytes"}, Check: config.NotNegative(),
			Doc: "The maximum size of a batch of records after compression, in bytes."},
		{Name: "message.timestamp.after.max.ms", Scope: config.Topic, Kind: config.Long, Default: "3600000", Synonyms: []string{"log.message.timestamp.after.max.ms"}, Check: config.NotNegative(),
			Doc: "How far a producer's timestamp may be ahead of the broker's clock, in milliseconds."},
		{Name: "message.timestamp.before.max.ms", Scope: config.Topic, Kind: config.Long, Default: "9223372036854775807", Synonyms: []string{"log.message.timestamp.before.max.ms"}, Check: config.NotNegative(),
			Doc: "How far a producer's timestamp may be behind the broker's clock, in milliseconds."},
		{Name: "message.timestamp.type", Scope: config.Topic, Kind: config.String, Default: "CreateTime", Synonyms: []string{"log.message.timestamp.type"}, Check: timestampTypes,
			Doc: "Whether records have the time when the producer created them (CreateTime) or when the broker received them (LogAppendTime)."},
		{Name: "min.cleanable.dirty.ratio", Scope: config.Topic, Kind: config.Double, Default: "0.5", Synonyms: []string{"log.cleaner.min.cleanable.ratio"}, Check: config.RangeFloat(0, 1),
			Doc: "The fraction of a log that must be uncleaned before it is compacted."},
		{Name: "min.compaction.lag.ms", Scope: config.Topic, Kind: config.Long, Default: "0", Synonyms: []string{"log.cleaner.min.compaction.lag.ms"}, Check: config.NotNegative(),
			Doc: "The shortest time that a record stays uncompacted, in milliseconds."},
		{Name: "min.insync.replicas", Scope: config.Topic, Kind: config.Int, Default: "1", Synonyms: []string{"min.insync.replicas"}, Check: config.Positive(),
			Doc: "How many replicas must be in sync before the broker accepts records with acks=all. A topic with fewer replicas needs all of them."},
		{Name: "preallocate", Scope: config.Topic, Kind: config.Boolean, Default: "false", Synonyms: []string{"log.preallocate"},
			Doc: "Whether a new segment reserves its full size on disk."},
		{Name: "remote.copy.lag.bytes", Scope: config.Topic, Kind: config.Long, Default: "-1", Synonyms: []string{"log.remote.copy.lag.bytes"}, Check: config.AtLeast(-1),
			Doc:      "How many bytes of closed segments stay on the local disk alone before they are copied to remote storage.",
			NoEffect: uploadsRanges},
		{Name: "remote.copy.lag.ms", Scope: config.Topic, Kind: config.Long, Default: "0", Synonyms: []string{"log.remote.copy.lag.ms"}, Check: config.AtLeast(-1),
			Doc:      "How long closed segments wait before they are copied to remote storage, in milliseconds.",
			NoEffect: uploadsRanges},
		{Name: "remote.log.copy.disable", Scope: config.Topic, Kind: config.Boolean, Default: "false",
			Doc: "Whether a topic with tiered storage stops uploading. What it has uploaded stays readable."},
		{Name: "remote.log.delete.on.disable", Scope: config.Topic, Kind: config.Boolean, Default: "false",
			Doc: "Whether tiered storage can be turned off, which deletes the uploaded records."},
		{Name: "remote.storage.enable", Scope: config.Topic, Kind: config.Boolean, Default: "false",
			Doc: "Whether records are uploaded to tiered storage, so that only the newest ones have to stay on the disks."},
		{Name: "retention.bytes", Scope: config.Topic, Kind: config.Long, Default: "-1", Synonyms: []string{"log.retention.bytes"}, Check: config.AtLeast(-1),
			Doc: "The size of a partition above which its oldest segments are deleted, in bytes; -1 means no limit."},
		{Name: "retention.ms", Scope: config.Topic, Kind: config.Long, Default: "604800000", Synonyms: []string{"log.retention.ms", "log.retention.minutes", "log.retention.hours"}, Check: config.AtLeast(-1),
			Doc: "How long records are kept before their segments are deleted, in milliseconds; -1 means no limit."},
		{Name: "segment.bytes", Scope: config.Topic, Kind: config.Int, Default: "1073741824", Synonyms: []string{"log.segment.bytes"}, Check: config.AtLeast(1 << 20),
			Doc: "The size at which a segment is closed and a new one begins, in bytes."},
		{Name: "segment.index.bytes", Scope: config.Topic, Kind: config.Int, Default: "10485760", Synonyms: []string{"log.index.size.max.bytes"}, Check: config.AtLeast(4),
			Doc: "The maximum size of an offset index, in bytes.", NoEffect: ownIndex},
		{Name: "segment.jitter.ms", Scope: config.Topic, Kind: config.Long, Default: "0", Synonyms: []string{"log.roll.jitter.ms", "log.roll.jitter.hours"}, Check: config.NotNegative(),
			Doc: "The maximum random time to subtract from segment.ms, in milliseconds, so that segments do not all close at once."},
		{Name: "segment.ms", Scope: config.Topic, Kind: config.Long, Default: "604800000", Synonyms: []string{"log.roll.ms", "log.roll.hours"}, Check: config.Positive(),
			Doc: "The age at which a segment is closed even if it is not full, in milliseconds."},
		{Name: "unclean.leader.election.enable", Scope: config.Topic, Kind: config.Boolean, Default: "false", Synonyms: []string{"unclean.leader.election.enable"},
			Doc: "Whether a replica that is not in sync may become the leader if no other replica is available, which can lose records."},
	}
	return append(keys, dedup.ConfigKeys()...)
}

// BrokerConfigKeys returns the broker keys that apply to topics without a value of their own, and those of log directories.
func BrokerConfigKeys() []config.Key {
	codecs, policies, timestampTypes, gzipLevel := checks()
	return []config.Key{
		{Name: "log.flush.before.ack", Scope: config.Broker, Kind: config.Boolean, Default: "true", Update: config.ClusterWide,
			Doc: "Whether the broker confirms records with acks=all only once they are on disk (fsync), for topics that do not set flush.before.ack."},
		{Name: "compression.gzip.level", Scope: config.Broker, Kind: config.Int, Default: "-1", Update: config.ClusterWide, Check: gzipLevel,
			Doc: "The gzip compression level for topics that do not set their own, from 1 to 9; -1 means the codec's default."},
		{Name: "compression.lz4.level", Scope: config.Broker, Kind: config.Int, Default: "9", Update: config.ClusterWide, Check: config.Range(1, 17),
			Doc: "The lz4 compression level for topics that do not set their own, from 1 to 17."},
		{Name: "compression.type", Scope: config.Broker, Kind: config.String, Default: "producer", Update: config.ClusterWide, Check: codecs,
			Doc: "The codec that batches are stored in, for topics that do not set their own. With producer, the broker keeps the codec that each producer chose."},
		{Name: "compression.zstd.level", Scope: config.Broker, Kind: config.Int, Default: "3", Update: config.ClusterWide, Check: config.Range(-131072, 22),
			Doc: "The zstd compression level for topics that do not set their own, up to 22."},
		{Name: "klamm.check.compressed.batches", Scope: config.Broker, Kind: config.Boolean, Default: "true", Update: config.ClusterWide,
			Doc: "Whether the broker decompresses batches when they arrive, to refuse those that consumers could not read, for topics that do not set their own."},
		{Name: tiering.KeyUploadInterval, Scope: config.Broker, Kind: config.Long, Default: "900000", Since: "0.5",
			Update: config.ClusterWide, Check: config.Positive(),
			Doc: "The longest time between two uploads of a tiered partition, in milliseconds, " +
				"for topics that do not set their own."},
		{Name: "log.cleaner.backoff.ms", Scope: config.Broker, Kind: config.Long, Default: "15000", Update: config.ClusterWide,
			Doc: "How long the log cleaner sleeps when there is nothing to clean, in milliseconds."},
		{Name: "log.cleaner.dedupe.buffer.size", Scope: config.Broker, Kind: config.Long, Default: "134217728", Update: config.ClusterWide,
			Doc: "The memory for deduplicating keys, shared by all cleaner threads, in bytes."},
		{Name: "log.cleaner.delete.retention.ms", Scope: config.Broker, Kind: config.Long, Default: "86400000", Update: config.ClusterWide,
			Doc: "How long tombstones are kept in compacted topics that do not set delete.retention.ms, in milliseconds."},
		{Name: "log.cleaner.enable", Scope: config.Broker, Kind: config.Boolean, Default: "true",
			Doc: "Whether the log cleaner runs."},
		{Name: "log.cleaner.io.buffer.load.factor", Scope: config.Broker, Kind: config.Double, Default: "0.9", Update: config.ClusterWide, Check: config.RangeFloat(0.0001, 1),
			Doc: "How full the cleaner's deduplication buffer may get, from 0 to 1."},
		{Name: "log.cleaner.io.buffer.size", Scope: config.Broker, Kind: config.Int, Default: "524288", Update: config.ClusterWide,
			Doc: "The memory for reading and writing, shared by all cleaner threads, in bytes."},
		{Name: "log.cleaner.io.max.bytes.per.second", Scope: config.Broker, Kind: config.Double, Default: "1.7976931348623157E308", Update: config.ClusterWide,
			Doc: "The maximum number of bytes that the log cleaner reads and writes per second."},
		{Name: "log.cleaner.max.compaction.lag.ms", Scope: config.Broker, Kind: config.Long, Default: "9223372036854775807", Update: config.ClusterWide,
			Doc: "The longest time that a record may stay uncompacted in topics that do not set max.compaction.lag.ms, in milliseconds."},
		{Name: "log.cleaner.min.cleanable.ratio", Scope: config.Broker, Kind: config.Double, Default: "0.5", Update: config.ClusterWide, Check: config.RangeFloat(0, 1),
			Doc: "The fraction of a log that must be uncleaned before it is compacted, for topics that do not set min.cleanable.dirty.ratio."},
		{Name: "log.cleaner.min.compaction.lag.ms", Scope: config.Broker, Kind: config.Long, Default: "0", Update: config.ClusterWide,
			Doc: "The shortest time that a record stays uncompacted in topics that do not set min.compaction.lag.ms, in milliseconds."},
		{Name: "log.cleaner.threads", Scope: config.Broker, Kind: config.Int, Default: "1", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "The number of log cleaner threads."},
		{Name: "log.cleanup.policy", Scope: config.Broker, Kind: config.List, Default: "delete", Update: config.ClusterWide, Check: policies,
			Doc: "What happens to old records of topics that do not set cleanup.policy: delete, compact or both; empty keeps everything."},
		{Name: "log.flush.interval.messages", Scope: config.Broker, Kind: config.Long, Default: "9223372036854775807", Update: config.ClusterWide, Check: config.Positive(),
			Doc: "The number of records after which a log is flushed to disk, for topics that do not set flush.messages."},
		{Name: "log.flush.interval.ms", Scope: config.Broker, Kind: config.Long, Null: true, Update: config.ClusterWide,
			Doc: "How long records may stay unflushed in topics that do not set flush.ms, in milliseconds."},
		{Name: "log.index.interval.bytes", Scope: config.Broker, Kind: config.Int, Default: "4096", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "How many bytes of the log each entry of the offset index covers, for topics that do not set index.interval.bytes."},
		{Name: "log.message.timestamp.after.max.ms", Scope: config.Broker, Kind: config.Long, Default: "3600000", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "How far a producer's timestamp may be ahead of the broker's clock, in milliseconds, for topics that do not set message.timestamp.after.max.ms."},
		{Name: "log.message.timestamp.before.max.ms", Scope: config.Broker, Kind: config.Long, Default: "9223372036854775807", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "How far a producer's timestamp may be behind the broker's clock, in milliseconds, for topics that do not set message.timestamp.before.max.ms."},
		{Name: "log.message.timestamp.type", Scope: config.Broker, Kind: config.String, Default: "CreateTime", Update: config.ClusterWide, Check: timestampTypes,
			Doc: "Whether records have the producer's time (CreateTime) or the broker's (LogAppendTime), for topics that do not set message.timestamp.type."},
		{Name: "log.preallocate", Scope: config.Broker, Kind: config.Boolean, Default: "false", Update: config.ClusterWide,
			Doc: "Whether new segments reserve their full size on disk, for topics that do not set preallocate."},
		{Name: "log.retention.bytes", Scope: config.Broker, Kind: config.Long, Default: "-1", Update: config.ClusterWide, Check: config.AtLeast(-1),
			Doc: "The size of a partition above which its oldest segments are deleted, in bytes, for topics that do not set retention.bytes; -1 means no limit."},
		{Name: "log.retention.check.interval.ms", Scope: config.Broker, Kind: config.Long, Default: "300000", Check: config.Positive(),
			Doc: "How often the broker looks for segments to delete, in milliseconds."},
		{Name: "log.retention.hours", Scope: config.Broker, Kind: config.Int, Default: "168",
			Doc: "How long records are kept, in hours, if neither log.retention.ms nor log.retention.minutes is set."},
		{Name: "log.retention.minutes", Scope: config.Broker, Kind: config.Int, Null: true,
			Doc: "How long records are kept, in minutes, if log.retention.ms is not set."},
		{Name: "log.retention.ms", Scope: config.Broker, Kind: config.Long, Null: true, Update: config.ClusterWide, Check: config.AtLeast(-1), Synonyms: []string{"log.retention.minutes", "log.retention.hours"},
			Doc: "How long records are kept in topics that do not set retention.ms, in milliseconds; -1 means no limit."},
		{Name: "log.roll.hours", Scope: config.Broker, Kind: config.Int, Default: "168", Check: config.Positive(),
			Doc: "The age at which a segment is closed even if it is not full, in hours, if log.roll.ms is not set."},
		{Name: "log.roll.jitter.hours", Scope: config.Broker, Kind: config.Int, Default: "0", Check: config.NotNegative(),
			Doc: "The maximum random time to subtract from log.roll.hours, in hours, if log.roll.jitter.ms is not set."},
		{Name: "log.roll.jitter.ms", Scope: config.Broker, Kind: config.Long, Null: true, Update: config.ClusterWide, Synonyms: []string{"log.roll.jitter.hours"},
			Doc: "The maximum random time to subtract from log.roll.ms, in milliseconds, so that segments do not all close at once."},
		{Name: "log.roll.ms", Scope: config.Broker, Kind: config.Long, Null: true, Update: config.ClusterWide, Synonyms: []string{"log.roll.hours"},
			Doc: "The age at which a segment is closed even if it is not full, in milliseconds, for topics that do not set segment.ms."},
		{Name: "log.segment.bytes", Scope: config.Broker, Kind: config.Int, Default: "1073741824", Update: config.ClusterWide, Check: config.AtLeast(1 << 20),
			Doc: "The size at which a segment is closed and a new one begins, in bytes, for topics that do not set segment.bytes."},
		{Name: "log.segment.delete.delay.ms", Scope: config.Broker, Kind: config.Long, Default: "60000", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "How long a deleted segment stays on disk under another name, in milliseconds, for topics that do not set file.delete.delay.ms. " +
				"A full disk frees it at once."},
		{Name: "max.decompressed.message.bytes", Scope: config.Broker, Kind: config.Int, Default: "2147483639", Update: config.ClusterWide, Check: config.Positive(),
			Doc: "The maximum size of a record in a compressed batch, in bytes, for topics that do not set their own."},
		{Name: "message.max.bytes", Scope: config.Broker, Kind: config.Int, Default: "1048588", Update: config.ClusterWide, Check: config.NotNegative(),
			Doc: "The maximum size of a batch of records after compression, in bytes, for topics that do not set max.message.bytes."},
		{Name: "producer.id.expiration.ms", Scope: config.Broker, Kind: config.Int, Default: "86400000", Update: config.ClusterWide, Check: config.Positive(),
			Doc: "How long the broker remembers an idempotent producer that sends nothing, in milliseconds."},
	}
}

// CleanerOptionsFrom makes a cleaner's options of a broker's effective values, which get returns.
func CleanerOptionsFrom(get func(name string) string) CleanerOptions {
	whole := func(name string) int64 {
		n, _ := strconv.ParseInt(get(name), 10, 64)
		return n
	}
	fraction := func(name string) float64 {
		f, _ := strconv.ParseFloat(get(name), 64)
		return f
	}
	o := CleanerOptions{
		Threads: int(whole("log.cleaner.threads")), DedupeBytes: whole("log.cleaner.dedupe.buffer.size"), LoadFactor: fraction("log.cleaner.io.buffer.load.factor"),
		BufferBytes: whole("log.cleaner.io.buffer.size"), BytesPerSecond: fraction("log.cleaner.io.max.bytes.per.second"),
		Backoff: time.Duration(min(whole("log.cleaner.backoff.ms"), maxDelay)) * time.Millisecond,
	}
	if get("log.cleaner.enable") == "false" {
		o.Threads = 0
	}
	return o
}

// checks are those that topics and brokers share.
func checks() (codecs, policies, timestampTypes, gzipLevel func(string) error) {
	return config.OneOf("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"), config.ListOf("compact", "delete"),
		config.OneOf("CreateTime", "LogAppendTime"), config.Any(config.Range(1, 9), config.OneOf("-1"))
}

// throttled accepts *, none, and pairs of partition:broker.
func throttled(value string) error {
	if value == "*" || value == "none" || value == "" {
		return nil
	}
	for _, e := range config.SplitList(value) {
		p, b, ok := strings.Cut(e, ":")
		_, perr := strconv.ParseUint(p, 10, 31)
		_, berr := strconv.ParseUint(b, 10, 31)
		if !ok || perr != nil || berr != nil {
			return fmt.Errorf("allowed is *, none, or a list of partition:broker")
		}
	}
	return nil
}

// restoreSource accepts a home in the store, or nothing.
func restoreSource(value string) error {
	if value == "" {
		return nil
	}
	_, err := tiering.ParseHome(value)
	return err
}

// localLimit returns a limit of local retention, where -2 stands for the total one.
func localLimit(local, total int64) int64 {
	if local == -2 {
		return total
	}
	return local
}

// OptionsFrom makes a log's options of a topic's effective values, which get
// returns by the topic's keys in their plain form, and by the broker's key
// producer.id.expiration.ms, which may be the empty text.
func OptionsFrom(get func(name string) string) (Options, error) {
	var failed error
	number := func(name string) int64 {
		n, err := strconv.ParseInt(get(name), 10, 64)
		if err != nil && failed == nil {
			failed = fmt.Errorf("commitlog: %s=%q is not a number", name, get(name))
		}
		return n
	}
	o := DefaultOptions()
	for _, p := range config.SplitList(get("cleanup.policy")) {
		o.Compact = o.Compact || p == "compact"
	}
	o.MinCompactionLagMs, o.MaxCompactionLagMs, o.DeleteRetentionMs = number("min.compaction.lag.ms"), number("max.compaction.lag.ms"), number("delete.retention.ms")
	var err error
	if o.MinCleanableRatio, err = strconv.ParseFloat(get("min.cleanable.dirty.ratio"), 64); err != nil && failed == nil {
		failed = fmt.Errorf("commitlog: min.cleanable.dirty.ratio=%q is not a number", get("min.cleanable.dirty.ratio"))
	}
	o.Delete = strings.Contains(get("cleanup.policy"), "delete")
	o.SegmentBytes, o.SegmentMs, o.SegmentJitterMs = number("segment.bytes"), number("segment.ms"), number("segment.jitter.ms")
	o.IndexIntervalBytes = number("index.interval.bytes")
	o.RetentionMs, o.RetentionBytes = number("retention.ms"), number("retention.bytes")
	if tiering.IsTrue(get(tiering.KeyEnable)) {
		o.Tiered = true
		o.Compact = false // even if the brokers' default says so
	}
	if o.Tiered || tiering.IsTrue(get(tiering.KeyDeleteOnDisable)) { // they decide what stays when tiering is turned off
		o.LocalRetentionMs = localLimit(number("local.retention.ms"), o.RetentionMs)
		o.LocalRetentionBytes = localLimit(number("local.retention.bytes"), o.RetentionBytes)
	}
	if get(dedup.KeyWindow) != "" && number(dedup.KeyWindow) > 0 {
		o.DedupWindowMs = number(dedup.KeyWindow)
		o.DedupMaxIDs = int(number(dedup.KeyMaxIDs))

		// The controller refuses values that would remove records within the window, but the brokers' defaults can change later.
		o.Compact = false
		o.RetentionBytes = -1
		if o.RetentionMs >= 0 {
			o.RetentionMs = max(o.RetentionMs, o.DedupWindowMs)
		}
	}
	o.Mirror = strings.TrimSpace(get(mirroring.KeyName))
	o.Promoting = tiering.IsTrue(get(mirroring.KeyPromoting))
	if o.Mirror != "" {
		o.RetentionMs, o.RetentionBytes = -1, -1 // its start follows the source
		o.Standby = tiering.IsTrue(get(mirroring.KeyStandby))
		if get(mirroring.KeyEpoch) != "" {
			o.MirrorEpoch = int32(number(mirroring.KeyEpoch))
		}
	}
	o.FileDeleteDelayMs = number("file.delete.delay.ms")
	o.FlushBeforeAck, o.Preallocate = get("flush.before.ack") == "true", get("preallocate") == "true"
	o.FlushMessages, o.FlushMs = number("flush.messages"), number("flush.ms")
	o.MaxMessageBytes = int(number("max.message.bytes"))
	o.TimestampType = record.CreateTime
	if get("message.timestamp.type") == "LogAppendTime" {
		o.TimestampType = record.LogAppendTime
	}
	o.TimestampBeforeMaxMs, o.TimestampAfterMaxMs = number("message.timestamp.before.max.ms"), number("message.timestamp.after.max.ms")
	o.CompressionType, o.TrustCompressed = get("compression.type"), get("klamm.check.compressed.batches") == "false"
	o.GzipLevel, o.LZ4Level, o.ZstdLevel = int32(number("compression.gzip.level")), int32(number("compression.lz4.level")), int32(number("compression.zstd.level"))
	o.MaxDecompressedBytes = number("max.decompressed.message.bytes")
	o.MinInsyncReplicas = int32(min(number("min.insync.replicas"), math.MaxInt32))
	if get("producer.id.expiration.ms") != "" {
		o.ProducerExpirationMs = number("producer.id.expiration.ms")
	}
	o.UncleanLeaderElection = get("unclean.leader.election.enable") == "true"
	o.ThrottledLeaders, o.ThrottledFollowers = get("leader.replication.throttled.replicas"), get("follower.replication.throttled.replicas")
	return o, failed
}
