package bulk

import (
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/copying"
)

// descriptionSuffix follows the name of a JSON export in the name of its description. Programs expect nothing except
// records in the export itself.
const descriptionSuffix = ".klamm-topic"

// description is what a complete export knows besides its records. docs/reference/format/export.md describes its JSON.
type description struct {
	Topic      string `json:"topic"`
	TopicID    string `json:"topic_id,omitempty"`
	Partitions int32  `json:"partitions"`
	Replicas   int16  `json:"replicas"`
	// Configs are the topic's own settings, and Inherited the other retaining keys. Both are empty if they are unknown.
	Configs   configs `json:"configs,omitempty"`
	Inherited configs `json:"inherited,omitempty"`
	// Records is the number of records in the export.
	Records int64 `json:"records"`
	// ExportedAt is when the latest run began. Exports of releases before 0.8 lack it.
	ExportedAt time.Time `json:"exported_at,omitzero"`
	// Starts and Ends have the offsets from and up to which each partition was read.
	Starts map[int32]int64 `json:"starts,omitempty"`
	Ends   map[int32]int64 `json:"ends"`
	// Schemas has a fingerprint for each schema id of the records that the registry knew.
	Schemas map[int32]string `json:"schemas,omitempty"`
	// Losses say in sentences what the export has missed.
	Losses []string `json:"losses,omitempty"`
}

// effective returns all known settings of the topic.
func (d description) effective() configs { return d.Inherited.with(d.Configs) }

// configs are settings of a topic by key.
type configs map[string]string

// The keys that exports and imports interpret.
const (
	keyPolicy          = "cleanup.policy"
	keyRetentionMs     = "retention.ms"
	keyRetentionBytes  = "retention.bytes"
	keyMaxMessageBytes = "max.message.bytes"
	keyTimestampType   = "message.timestamp.type"
	keyMaxBehind       = "message.timestamp.before.max.ms"
	keyMaxAhead        = "message.timestamp.after.max.ms"
)

// describeConfigs returns the settings that a topic sets itself, and all that apply to it.
func describeConfigs(ctx context.Context, cl *client.Client, topic string) (own, all configs, err error) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	q := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic}}
	described := settings.Describe(ctx, cl, q)[topic]

	own, all = configs{}, configs{}
	for _, row := range described.Rows {
		if row.Value == nil {
			continue
		}

		all[row.Key] = *row.Value
		if row.From() == kmsg.ConfigSourceDynamicTopicConfig {
			own[row.Key] = *row.Value
		}
	}
	return own, all, described.Err
}

// with returns a copy in which the values of other take precedence.
func (c configs) with(other configs) configs {
	merged := configs{}
	maps.Copy(merged, c)
	maps.Copy(merged, other)
	return merged
}

// differing returns the retaining keys that other lacks or sets to another value.
func (c configs) differing(other configs) configs {
	found := configs{}
	for _, key := range copying.RetainingKeys() {
		value, ok := c[key]
		if theirs, set := other[key]; ok && (!set || value != theirs) {
			found[key] = value
		}
	}

	return found
}

func (c configs) compacts() bool { return strings.Contains(c[keyPolicy], "compact") }

// limit returns the number that a key has, or math.MaxInt64 if it is unknown or limits nothing.
func (c configs) limit(key string) int64 {
	n, err := strconv.ParseInt(c[key], 10, 64)
	unused := strings.HasPrefix(key, "retention.") && !strings.Contains(c[keyPolicy], "delete")
	if err != nil || n < 0 || unused {
		return math.MaxInt64
	}

	return n
}

// pairs returns the settings as key=value, sorted.
func (c configs) pairs() []string {
	return client.Map(slices.Sorted(maps.Keys(c)), func(key string) string { return key + "=" + c[key] })
}

func (c configs) String() string { return strings.Join(c.pairs(), ", ") }

// alterCommand returns the command that gives a topic the settings.
func (c configs) alterCommand(topic string) string {
	return "klamm topic alter " + topic + " --set " + strings.Join(c.pairs(), " --set ")
}

// pointers returns the settings as requests take them.
func (c configs) pointers() map[string]*string {
	all := map[string]*string{}
	for key, value := range c {
		all[key] = &value
	}

	return all
}
