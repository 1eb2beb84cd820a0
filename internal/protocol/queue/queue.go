// Package queue has what brokers and clients agree on about job queues.
//
// A queue is a topic with KeyEnable, and the share group of the same name. The brokers keep each record of the topic
// until that group has finished it, or has written it to its dead letter topic.
package queue

import (
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// The keys of a queue's topic.
const (
	// KeyEnable makes a topic a queue.
	KeyEnable = "klamm.queue.enable"
	// KeyKeepFinished says how long finished jobs stay.
	KeyKeepFinished = "klamm.queue.finished.retention.ms"
)

// IsQueue reports whether a topic with some configs of its own is a queue.
func IsQueue(configs map[string]string) bool { return isTrue(configs[KeyEnable]) }

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// KeepAll returns the configs with which neither retention nor compaction removes a record.
func KeepAll() map[string]string {
	return map[string]string{"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1"}
}

// ConfigKeys returns the keys of a queue's topic and of its group.
func ConfigKeys() []config.Key { return append(topicKeys(), groupKeys()...) }

func topicKeys() []config.Key {
	return []config.Key{
		{
			Name: KeyEnable, Scope: config.Topic, Kind: config.Boolean, Default: "false", Since: "0.6",
			Doc: "Makes the topic a job queue: it keeps each record until the share group of the same name has finished it.",
		},
		{
			Name: KeyKeepFinished, Scope: config.Topic, Kind: config.Long, Default: "60000", Since: "0.6",
			Check: config.NotNegative(),
			Doc:   "How long a job queue keeps finished jobs at least, in milliseconds, for example for other readers.",
		},
		{
			Name: KeyTTL, Scope: config.Topic, Kind: config.Long, Default: "0", Since: "0.8",
			Check: config.Range(0, MaxTTL),
			Doc: "How long after it was sent a queue's job expires, in milliseconds, unless it has the header " +
				HeaderTTL + ". It is then dead instead of being delivered. With 0, it never expires.",
		},
	}
}

// Backlog counts the unfinished jobs in a partition of a queue, up to an offset.
type Backlog struct {
	// Partition is the partition's number.
	Partition int32 `json:"partition"`
	// Waiting jobs can be delivered, Delayed ones wait for their next attempt, and workers have the Running ones.
	Waiting int64 `json:"waiting"`
	Delayed int64 `json:"delayed"`
	Running int64 `json:"running"`
	// GivenUp jobs are not on the dead letter topic yet.
	GivenUp int64 `json:"given_up"`
	// Expired counts the jobs that lost their lock while their worker lived, since the partition's leader has started.
	Expired int64 `json:"expired,omitempty"`
	// Blocked says that no job can be delivered at present, even if some are waiting: the queue is paused, or they wait for
	// earlier ones. It is only set while the partition has a worker.
	Blocked bool `json:"blocked,omitempty"`
	// Next is the offset from which on no job was delivered. The numbers above do not include those.
	Next int64 `json:"next_offset"`
}
