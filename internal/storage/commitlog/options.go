package commitlog

import (
	"math"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
)

// ID identifies a partition's log.
type ID = layout.ID

// Options configure one log. Times are in milliseconds, as in Kafka's keys, because a
// time.Duration cannot hold their greatest values. The zero value keeps everything forever
// and does not wait for fsync. DefaultOptions returns Kafka's defaults.
type Options struct {
	// SegmentBytes is the greatest size of a segment; 0 means 1 GiB, and the most is
	// 2 GiB - 1 (segment.bytes).
	SegmentBytes int64
	// SegmentMs starts a new segment when a batch's timestamp is that much later than the
	// first one in the segment, or when a compacted log has had no append for that long;
	// 0 means never (segment.ms). SegmentJitterMs is the most that
	// is subtracted from it, at random for each segment (segment.jitter.ms).
	SegmentMs, SegmentJitterMs int64
	// IndexIntervalBytes is the distance between two index entries, at least 16 KiB
	// (index.interval.bytes).
	IndexIntervalBytes int64

	// Delete and Compact are what cleanup.policy contains. Without Delete, old segments are
	// kept. With Compact, a Cleaner removes records that have a successor with the same key.
	Delete, Compact bool
	// MinCleanableRatio is the part of the log that has to be dirty for it to be cleaned
	// (min.cleanable.dirty.ratio).
	MinCleanableRatio float64
	// MinCompactionLagMs is how long records stay in any case, and MaxCompactionLagMs how long
	// they may stay without being cleaned; 0 means no limit (min.compaction.lag.ms,
	// max.compaction.lag.ms).
	MinCompactionLagMs, MaxCompactionLagMs int64
	// DeleteRetentionMs is how long tombstones stay after the first cleaning
	// (delete.retention.ms).
	DeleteRetentionMs int64
	// RetentionMs and RetentionBytes limit the age and the size of the log if Delete is
	// set; negative means no limit (retention.ms, retention.bytes).
	RetentionMs, RetentionBytes int64
	// Tiered turns retention and compaction off, because the log is only the tail of its partition
	// (remote.storage.enable). Its owner deletes segments by LocalRetentionMs and LocalRetentionBytes; negative
	// means no limit (local.retention.ms, local.retention.bytes).
	Tiered                                bool
	LocalRetentionMs, LocalRetentionBytes int64
	// Mirror names the mirror that writes the log, or is empty (klamm.mirror.name). The gaps in what it appends are no purges.
	// Promoting says that it is about to stop (klamm.mirror.promoting).
	Mirror    string
	Promoting bool
	// Standby says that a failover may truncate the mirror's log down to its floor (klamm.mirror.standby); see standbyfloor.go.
	// MirrorEpoch is the lowest epoch of the mirror that may append (klamm.mirror.epoch).
	Standby     bool
	MirrorEpoch int32
	// DeletedAt is when a restored topic was deleted or stored, in ms since 1970, and AwayMs for how long.
	// Older records do not age in that time, or RetentionMs could delete them as soon as they are back.
	DeletedAt, AwayMs int64
	// FileDeleteDelayMs is how long a deleted file is kept under another name; 0 deletes it
	// immediately, and so does a full disk (file.delete.delay.ms).
	FileDeleteDelayMs int64

	// FlushBeforeAck makes the log durable: records count once they are synced
	// (flush.before.ack).
	FlushBeforeAck bool
	// FlushByCaller means that the caller of Append requests the flush of a durable log, with
	// RequestFlush or FlushAlone.
	FlushByCaller bool
	// FlushMessages is how many records may be unsynced when Append returns; 0 means no
	// limit (flush.messages). Append to a durable log does not wait for this. Its caller
	// waits for Bounds.Flushed before it answers, with flush.messages=1 for acks=1 too.
	FlushMessages int64
	// FlushMs is how long records may stay unsynced; 0 means no limit (flush.ms).
	FlushMs int64
	// Preallocate reserves the space of a whole segment when it is started (preallocate).
	Preallocate bool
	// Reserved logs accept appends when others are refused because the disk is nearly full.
	// The metadata log and the offsets are reserved.
	Reserved bool

	// MaxMessageBytes is the greatest size of a producer's batch; 0 means no limit
	// (max.message.bytes).
	MaxMessageBytes int
	// ProducerExpirationMs is how long after its last batch an idempotent producer is
	// forgotten; 0 means never (producer.id.expiration.ms).
	ProducerExpirationMs int64

	// A leader uses the rest on batches before it calls Append. This package does not.

	// TimestampType is message.timestamp.type.
	TimestampType record.TimestampType
	// TimestampBeforeMaxMs and TimestampAfterMaxMs limit how far a record's timestamp may
	// be from the broker's clock; math.MaxInt64 means no limit.
	TimestampBeforeMaxMs, TimestampAfterMaxMs int64
	// CompressionType is compression.type: producer, uncompressed, or the name of a codec.
	CompressionType string
	// GzipLevel, LZ4Level and ZstdLevel are the levels for CompressionType.
	GzipLevel, LZ4Level, ZstdLevel int32
	// MaxDecompressedBytes bounds one record of a compressed batch
	// (max.decompressed.message.bytes).
	MaxDecompressedBytes int64
	// TrustCompressed accepts compressed batches without a look at their records
	// (klamm.check.compressed.batches=false).
	TrustCompressed bool
	// DedupWindowMs is for how long the leader drops records with an id that it has appended; 0 means that it drops none
	// (klamm.dedup.window.ms). DedupMaxIDs limits the ids that it remembers (klamm.dedup.max.ids).
	DedupWindowMs int64
	DedupMaxIDs   int
	// MinInsyncReplicas is min.insync.replicas.
	MinInsyncReplicas int32
	// UncleanLeaderElection is unclean.leader.election.enable.
	UncleanLeaderElection bool
	// ThrottledLeaders and ThrottledFollowers are leader.replication.throttled.replicas and
	// follower.replication.throttled.replicas.
	ThrottledLeaders, ThrottledFollowers string
}

// Limits of segments.
const (
	defaultSegmentBytes = 1 << 30
	maxSegmentBytes     = layout.MaxSegmentBytes
	maxHole             = layout.MaxHole
	minIndexInterval    = layout.MinIndexInterval
)

// DefaultOptions returns the options of a topic without configuration in Kafka 4.4, for a
// durable log.
func DefaultOptions() Options {
	const week = 7 * 24 * 3600 * 1000
	return Options{
		SegmentBytes: defaultSegmentBytes, SegmentMs: week, IndexIntervalBytes: 4096,
		Delete: true, RetentionMs: week, RetentionBytes: -1, FileDeleteDelayMs: 60_000,
		MinCleanableRatio: 0.5, MaxCompactionLagMs: math.MaxInt64, DeleteRetentionMs: 86_400_000,
		FlushBeforeAck: true, MaxMessageBytes: 1048588, ProducerExpirationMs: 86_400_000,
		TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: 3_600_000,
		CompressionType: "producer", GzipLevel: -1, LZ4Level: 9, ZstdLevel: 3,
		MaxDecompressedBytes: 2147483639, MinInsyncReplicas: 1,
	}
}

// normal replaces zero values by what they mean.
func (o Options) normal() Options {
	if o.SegmentBytes <= 0 {
		o.SegmentBytes = defaultSegmentBytes
	}
	o.SegmentBytes = min(o.SegmentBytes, maxSegmentBytes)
	o.IndexIntervalBytes = max(o.IndexIntervalBytes, minIndexInterval)
	if o.SegmentMs <= 0 {
		o.SegmentMs = math.MaxInt64
	}
	if o.MaxCompactionLagMs <= 0 {
		o.MaxCompactionLagMs = math.MaxInt64
	}
	if o.Compact { // the active segment is never cleaned
		o.SegmentMs = min(o.SegmentMs, o.MaxCompactionLagMs)
	}
	if o.FlushMessages == 1 { // nothing is answered before fsync, as in a durable log
		o.FlushBeforeAck = true
	}
	if o.FlushMessages <= 0 {
		o.FlushMessages = math.MaxInt64
	}
	if o.FlushMs <= 0 {
		o.FlushMs = math.MaxInt64
	}
	return o
}

// optionsCache lets the logs of a directory share one copy of equal options.
type optionsCache struct {
	// timed is set for good once some log has had flush.ms.
	timed atomic.Bool

	mu sync.Mutex // guards shared
	// shared has options with their defaults filled in. The copies never change.
	shared map[Options]*Options
}

// intern returns the shared copy of options.
func (c *optionsCache) intern(o Options) *Options {
	o = o.normal()

	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.shared[o]; p != nil {
		return p
	}

	if c.shared == nil || len(c.shared) > 1000 { // most are no longer used
		c.shared = map[Options]*Options{}
	}
	if o.FlushMs != math.MaxInt64 {
		c.timed.Store(true)
	}

	p := new(o) // with &o, every call would allocate
	c.shared[o] = p
	return p
}
