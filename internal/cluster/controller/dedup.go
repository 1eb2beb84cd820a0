package controller

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// addDedupConfigs checks the configs of any topic that concern deduplication, and gives a topic with a window the broker's
// timestamps. old is nil for a new topic.
func addDedupConfigs(img *metadata.Image, env *Env, old, next map[string]string) error {
	if dedup.Window(next) == 0 {
		return nil
	}

	const timestampType = "message.timestamp.type"
	if value, isSet := next[timestampType]; isSet && strings.TrimSpace(value) != "LogAppendTime" {
		return code.Errorf(code.InvalidConfig,
			"A topic with %s needs %s=LogAppendTime, because a new leader finds the window's records by their time; "+
				"set that too.", dedup.KeyWindow, timestampType)
	}
	next[timestampType] = "LogAppendTime"

	// The brokers' defaults may have changed since the last check. Then the log keeps the window anyway, and changes of other
	// keys, such as a promotion, must go through.
	changes := func(key string) bool { return old[key] != next[key] }
	if !slices.ContainsFunc([]string{dedup.KeyWindow, "cleanup.policy", "retention.bytes", "retention.ms"}, changes) {
		return nil
	}
	return checkKeepsWindow(env, env.layers(img, next))
}

// checkKeepsWindow refuses a topic that could remove records within its window. A new leader would not know their ids.
func checkKeepsWindow(env *Env, layers config.Layers) error {
	window := dedup.Window(layers.Resource)
	maxAge := env.Keys.Int64(config.Topic, "retention.ms", layers)
	maxBytes := env.Keys.Int64(config.Topic, "retention.bytes", layers)

	switch {
	case slices.Contains(env.Keys.List(config.Topic, "cleanup.policy", layers), "compact"):
		return code.Errorf(code.InvalidConfig,
			"A topic with %s cannot be compacted, or it would forget the ids of replaced records; set cleanup.policy=delete.",
			dedup.KeyWindow)
	case maxAge >= 0 && maxAge < window:
		return code.Errorf(code.InvalidConfig,
			"retention.ms=%d is less than %s=%d, so the topic would forget ids early; keep records for at least the window.",
			maxAge, dedup.KeyWindow, window)
	case maxBytes >= 0:
		return code.Errorf(code.InvalidConfig,
			"With retention.bytes=%d, a topic could forget ids within its %s; set retention.bytes=-1, and use retention.ms.",
			maxBytes, dedup.KeyWindow)
	}
	return nil
}

// checkDedupPartitions refuses more partitions for a topic with a window, because ids would move to partitions that have not
// seen them. A mirror only follows its source.
func checkDedupPartitions(img *metadata.Image, name string) error {
	configs := img.Config(metadata.TopicResource, name)
	if dedup.Window(configs) == 0 || mirroring.Name(configs) != "" {
		return nil
	}

	return code.Errorf(code.PolicyViolation,
		"Topic '%s' has %s, and more partitions would move ids to partitions that have not seen them. "+
			"Set the window to 0, add the partitions, and set it again; a record from before can then be accepted a second time.",
		name, dedup.KeyWindow)
}
