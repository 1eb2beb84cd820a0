package copier

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// configAge is how long the settings of a topic are used before they are read again.
const configAge = 30 * time.Second

// topicConfig is what a copier has to know about a topic's settings.
type topicConfig struct {
	compacted  bool
	tombstones time.Duration // how long compaction keeps them
	maxBatch   int
	selfTrims  bool // only what is finished is ever deleted
	readAt     time.Time
}

// topicConfigs reads settings on demand. Most partitions never need them.
type topicConfigs struct {
	mu    sync.Mutex
	known map[topicIn]topicConfig
}

type topicIn struct {
	cluster *client.Client
	name    string
}

func (all *topicConfigs) of(ctx context.Context, cl *client.Client, topic string) (topicConfig, error) {
	key := topicIn{cl, topic}
	all.mu.Lock()
	config := all.known[key]
	all.mu.Unlock()
	if time.Since(config.readAt) < configAge {
		return config, nil
	}

	config, err := readConfig(ctx, cl, topic)
	if err != nil {
		return config, fmt.Errorf("describe the topic's settings: %w", err)
	}

	all.mu.Lock()
	defer all.mu.Unlock()

	if all.known == nil {
		all.known = map[topicIn]topicConfig{}
	}
	all.known[key] = config
	return config, nil
}

func readConfig(ctx context.Context, cl *client.Client, topic string) (topicConfig, error) {
	ctx, cancel := context.WithTimeout(ctx, layout.Timeout)
	defer cancel()

	config := topicConfig{tombstones: 24 * time.Hour, maxBatch: 1_000_000, readAt: time.Now()}
	all, err := cl.Admin.DescribeTopicConfigs(ctx, topic)
	if reconcile.IsTooOld(err) { // the topic may be compacted, which is the case that needs care
		config.compacted = true
		return config, nil
	}
	if err != nil {
		return config, err
	}

	described, err := all.On(topic, nil)
	if err != nil {
		return config, err
	}

	values := map[string]string{}
	for _, entry := range described.Configs {
		values[entry.Key] = entry.MaybeValue()
		number, notNumber := strconv.ParseInt(copying.TranslateValue(entry.Key, entry.MaybeValue()), 10, 64)
		switch {
		case entry.Key == "cleanup.policy":
			config.compacted = strings.Contains(strings.ToLower(entry.MaybeValue()), "compact")
		case notNumber != nil:
		case entry.Key == "delete.retention.ms":
			config.tombstones = time.Duration(min(number, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
		case entry.Key == "max.message.bytes":
			config.maxBatch = int(number)
		}
	}

	config.selfTrims = trimsItself(values)
	return config, described.Err
}

// trimsItself reports whether a topic is a queue, a delay topic, or a dead letter topic without retention. Klamm deletes their
// records once they are finished, delivered, retried or discarded, and nothing else deletes any unless an operator asks for it.
func trimsItself(values map[string]string) bool {
	takesLetters, _ := strconv.ParseBool(values["errors.deadletterqueue.group.enable"])
	keepsAll := values["retention.ms"] == "-1" && values["retention.bytes"] == "-1"

	return queue.IsQueue(values) || delay.Target(values) != "" || takesLetters && keepsAll
}
