package queue

import (
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/foundation/config"
)

// The keys of a queue's group that Kafka lacks or limits more narrowly.
const (
	// KeyMaxRun says how long the brokers extend the lock of a job whose worker lives. With 0, the lock is fixed.
	KeyMaxRun = "klamm.queue.max.run.ms"
	// KeyPaused stops the delivery of jobs.
	KeyPaused = "klamm.queue.paused"

	keyAttempts = "share.delivery.count.limit"
	keyLock     = "share.record.lock.duration.ms"
)

const (
	// DefaultMaxRun is the KeyMaxRun of a queue that sets none.
	DefaultMaxRun = 30 * time.Minute
	// MaxAttempts is the most attempts that a queue may have, unless the brokers allow more to all share groups.
	MaxAttempts = 1000
	// MaxLock is the same limit for its lock.
	MaxLock = 12 * time.Hour

	longestRun = 30 * 24 * time.Hour
)

const (
	// HeaderReason is the header of a dead letter that says why the job's last attempt failed.
	HeaderReason = "__dlq.errors.klamm.reason"
	// MaxReasonBytes limits its value.
	MaxReasonBytes = 512
)

// Heartbeats is what the coordinator of a queue's group knows about its workers.
type Heartbeats struct {
	// IntervalMs is how often a worker should send a heartbeat.
	IntervalMs int64 `json:"interval_ms"`
	// SilentMs is the time since the last one, by member id.
	SilentMs map[string]int64 `json:"silent_ms"`
}

// MaxRun returns the KeyMaxRun of a queue whose group has some configs of its own.
func MaxRun(configs map[string]string) time.Duration {
	value, isSet := configs[KeyMaxRun]
	if !isSet {
		return DefaultMaxRun
	}

	millis, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // checked when it was set
	return time.Duration(millis) * time.Millisecond
}

// AsksForLeases reports whether a group's own configs have a KeyMaxRun above 0.
func AsksForLeases(configs map[string]string) bool {
	return configs[KeyMaxRun] != "" && MaxRun(configs) > 0
}

// IsPaused reports whether a group's own configs stop the delivery of jobs.
func IsPaused(configs map[string]string) bool { return isTrue(configs[KeyPaused]) }

// Widen returns the limits of a group key for a queue, given the brokers' limits for other groups.
func Widen(key string, lowest, highest config.Limit) (config.Limit, config.Limit) {
	const name = "limit for queues"

	switch {
	case key == keyAttempts && highest.Value < MaxAttempts:
		return lowest, config.Limit{Key: name, Value: MaxAttempts}
	case key == keyLock && highest.Value < MaxLock.Milliseconds():
		return lowest, config.Limit{Key: name, Value: MaxLock.Milliseconds()}
	}

	return lowest, highest
}

// Reason returns a worker's text as valid UTF-8 of at most MaxReasonBytes.
func Reason(text string) string {
	text = strings.ToValidUTF8(text, string(utf8.RuneError))
	if len(text) <= MaxReasonBytes {
		return text
	}

	end := MaxReasonBytes
	for !utf8.RuneStart(text[end]) {
		end--
	}
	return text[:end]
}

func groupKeys() []config.Key {
	return []config.Key{
		{
			Name: KeyMaxRun, Scope: config.Group, Kind: config.Long, Since: "0.7",
			Default: strconv.FormatInt(DefaultMaxRun.Milliseconds(), 10),
			Check:   config.Range(0, longestRun.Milliseconds()),
			Doc: "How long the brokers extend the lock on a queue's job while its worker sends heartbeats, in milliseconds. " +
				"Above 0, each worker also reads all partitions, and gets about as many jobs as it finishes in a second. " +
				"With 0, the lock is fixed.",
		},
		{
			Name: KeyPaused, Scope: config.Group, Kind: config.Boolean, Default: "false", Since: "0.7",
			Doc: "Whether a queue delivers no jobs. Running jobs can still finish.",
		},
	}
}
