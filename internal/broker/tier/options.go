package tier

import (
	"strconv"
	"time"

	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// Keys of brokers.
const (
	keyObjectBytes  = "klamm.remote.object.bytes"
	keyTaskInterval = "remote.log.manager.task.interval.ms"
	keyCopyRate     = "remote.log.manager.copy.max.bytes.per.second"
	keyFetchRate    = "remote.log.manager.fetch.max.bytes.per.second"
)

const defaultObjectBytes = 64 << 20

// ConfigKeys returns the broker keys of tiered storage, except for those that describe the store.
func ConfigKeys() []config.Key {
	const unlimited = "9223372036854775807"
	return []config.Key{
		{Name: keyObjectBytes, Scope: config.Broker, Kind: config.Int, Default: strconv.Itoa(defaultObjectBytes), Since: "0.5",
			Update: config.ClusterWide, Check: config.Range(1024, 1<<30),
			Doc: "The size at which a tiered partition's new records are uploaded as one object, in bytes; at most the " +
				"topic's segment.bytes. Consumers load a sixteenth of it at a time."},
		{Name: "log.local.retention.bytes", Scope: config.Broker, Kind: config.Long, Default: "-2",
			Update: config.ClusterWide, Check: config.AtLeast(-2),
			Doc: "How many bytes of a tiered partition stay on the disks, for topics that do not set " +
				"local.retention.bytes; -2 means as many as retention.bytes says."},
		{Name: "log.local.retention.ms", Scope: config.Broker, Kind: config.Long, Default: "-2",
			Update: config.ClusterWide, Check: config.AtLeast(-2),
			Doc: "How long records of a tiered topic stay on the disks, in milliseconds, for topics that do not set " +
				"local.retention.ms; -2 means as long as retention.ms says."},
		{Name: keyCopyRate, Scope: config.Broker, Kind: config.Long, Default: unlimited, Update: config.ClusterWide,
			Check: config.Positive(),
			Doc:   "How many bytes per second this broker uploads to tiered storage, on average."},
		{Name: keyFetchRate, Scope: config.Broker, Kind: config.Long, Default: unlimited, Update: config.ClusterWide,
			Check: config.Positive(),
			Doc:   "How many bytes per second this broker reads from tiered storage for consumers, on average."},
		{Name: keyTaskInterval, Scope: config.Broker, Kind: config.Long, Default: "30000", Check: config.Positive(),
			Doc: "How often a leader applies retention to tiered storage, and uploads what local retention is waiting for, " +
				"in milliseconds. Objects are deleted two such intervals after they are no longer needed."},
	}
}

// options are the broker's.
type options struct {
	objectBytes         int64
	taskInterval        time.Duration
	uploadInterval      time.Duration // of topics that set none
	copyRate, fetchRate int64
}

func readOptions(keys *config.Set, layers config.Layers) options {
	return options{
		objectBytes:    keys.Int64(config.Broker, keyObjectBytes, layers),
		taskInterval:   millis(keys.Int64(config.Broker, keyTaskInterval, layers)),
		uploadInterval: millis(keys.Int64(config.Broker, tiering.KeyUploadInterval, layers)),
		copyRate:       keys.Int64(config.Broker, keyCopyRate, layers),
		fetchRate:      keys.Int64(config.Broker, keyFetchRate, layers),
	}
}

// ObjectBytes returns the size of the broker's tiered objects.
func (e *Engine) ObjectBytes() int64 { return e.options().objectBytes }

// chunkBytes is the most that consumers load at a time, unless one batch is larger: 4 MiB by default.
func (o options) chunkBytes() int64 { return o.objectBytes / 16 }

// pageExtents is how many extents go into a page: 256 by default. Small objects get small pages, so tests reach them.
func (o options) pageExtents() int { return int(min(max(o.objectBytes>>18, 4), 256)) }

// deleteDelay is how long an object stays after it was last needed. Other brokers may still read an older manifest.
func (o options) deleteDelay() time.Duration { return 2 * o.taskInterval }

// longestRetry is the longest delay after a failure.
func (o options) longestRetry() time.Duration { return max(o.taskInterval, firstRetry) }

// topicOptions are those keys of a tiered topic that its log does not know.
type topicOptions struct {
	uploadInterval time.Duration
	disabling      bool // only the partitions that still have an entry are tiered
	paused         bool
	takeOver       bool
	restoreFrom    tiering.Home
}

func readTopicOptions(keys *config.Set, layers config.Layers) topicOptions {
	from, _ := tiering.ParseHome(layers.Resource[tiering.KeyRestoreFrom]) // empty unless the topic was restored
	return topicOptions{
		uploadInterval: millis(keys.Int64(config.Topic, tiering.KeyUploadInterval, layers)),
		paused:         keys.Bool(config.Topic, tiering.KeyCopyDisable, layers),
		takeOver:       keys.Bool(config.Topic, tiering.KeyTakeOver, layers),
		restoreFrom:    from,
	}
}

// millis converts milliseconds, and limits them so that a few times the result is still a duration.
func millis(ms int64) time.Duration {
	const longest = 10 * 365 * 24 * time.Hour
	return time.Duration(min(ms, longest.Milliseconds())) * time.Millisecond
}
