// Package delay has what brokers, the scheduler and clients agree on about delay topics: their keys, the headers that say when a
// record is due, and the checkpoint that says which records have been delivered.
package delay

import (
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// The keys of a delay topic.
const (
	// KeyTarget names the topic that gets the records when they are due. It makes a topic a delay topic.
	KeyTarget = "klamm.delay.target"
	// KeyMaxDelay limits the delay of a record, in milliseconds.
	KeyMaxDelay = "klamm.delay.max.ms"
	// KeyOwner names the principal whose right to write to the target the producers may use.
	KeyOwner = "klamm.delay.owner"
)

const (
	// DefaultMaxDelay is the default of KeyMaxDelay: 365 days.
	DefaultMaxDelay = 365 * 24 * 3600 * 1000
	// longestDelay is the greatest value of KeyMaxDelay. It keeps due times below MaxDue.
	longestDelay = 100 * DefaultMaxDelay
)

// groupPrefix begins the group ids and the transactional ids of schedulers.
const groupPrefix = "klamm-scheduler-"

// NodeClientPrefix begins the client id of a scheduler beside a node, and is followed by the node's id.
const NodeClientPrefix = "klamm-scheduler-node-"

// ProtocolType is the protocol type of the schedulers' groups.
const ProtocolType = "klamm-scheduler"

// Topic is a delay topic.
type Topic struct {
	// Name and ID identify it.
	Name string
	ID   [16]byte
	// Partitions is how many it has.
	Partitions int32
	// Target is the value of KeyTarget.
	Target string
	// FeedsQueue says that the target is a job queue, whose jobs get headers with their origin and their due time.
	FeedsQueue bool
}

// AddedBytes returns how much the headers that the scheduler adds to a record may take.
func (t Topic) AddedBytes() int {
	const besidesNames = 128 // the prefixes of their keys, their numbers and their lengths
	if !t.FeedsQueue {
		return 0
	}

	return len(t.Name) + 2*len(t.Target) + besidesNames
}

// Group returns the group of the schedulers that serve a delay topic. It is also their transactional id.
func Group(topic string) string { return groupPrefix + topic }

// IsGroup reports whether Group may have returned an id.
func IsGroup(id string) bool { return strings.HasPrefix(id, groupPrefix) }

// TopicOf returns the delay topic for which Group returns an id, if there can be one.
func TopicOf(id string) (topic string, ok bool) { return strings.CutPrefix(id, groupPrefix) }

// Target returns the target among a topic's configs, or "" if it is not a delay topic.
func Target(configs map[string]string) string { return strings.TrimSpace(configs[KeyTarget]) }

// ConfigKeys returns the keys of delay topics.
func ConfigKeys() []config.Key {
	return []config.Key{
		{
			Name: KeyTarget, Scope: config.Topic, Kind: config.String, Default: "", Since: "0.5",
			Doc: "Makes a new topic a delay topic: the scheduler copies each record to this topic when the record is due.",
		},
		{
			Name: KeyMaxDelay, Scope: config.Topic, Kind: config.Long, Default: strconv.Itoa(DefaultMaxDelay), Since: "0.5",
			Check: config.Range(0, longestDelay),
			Doc:   "The longest delay that a delay topic accepts.",
		},
		{
			Name: KeyOwner, Scope: config.Topic, Kind: config.String, Default: "", Since: "0.6",
			Doc: "The principal that created a delay topic; the brokers set it. " +
				"A record is refused unless this principal or its producer may write to the target.",
		},
	}
}

// NeededConfigs returns the configs that every delay topic has. Only the scheduler may remove its records, and a delay begins at
// the broker's time.
func NeededConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy":         "delete",
		"message.timestamp.type": "LogAppendTime",
		"retention.bytes":        "-1",
		"retention.ms":           "-1",
	}
}
