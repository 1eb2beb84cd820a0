package team

import (
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// Keys of topics that decide how long a record stays.
const (
	RetentionMs   = "retention.ms"
	CleanupPolicy = "cleanup.policy"
)

// RetentionKeys returns the keys that the longest retention bounds in a topic with some configs. Retention deletes whole segments
// by their newest timestamp, so a segment that stays open, or a timestamp in the future, would keep records for longer than
// retention.ms. A delay topic keeps its records until they are due.
func RetentionKeys(configs map[string]string) []string {
	lifetime := RetentionMs
	if delay.Target(configs) != "" {
		lifetime = delay.KeyMaxDelay
	}

	return []string{lifetime, "segment.ms", "message.timestamp.after.max.ms", CleanupPolicy}
}

// CheckRetention returns POLICY_VIOLATION if the value of one of RetentionKeys keeps records for longer than the team may.
func (t Team) CheckRetention(topic, key, value string) error {
	if t.Retention == 0 {
		return nil
	}

	if key == CleanupPolicy {
		policies := config.SplitList(value)
		if slices.Contains(policies, "delete") || t.Compaction && slices.Contains(policies, "compact") {
			return nil
		}
		return code.Errorf(code.PolicyViolation,
			"Topic '%s' with %s=%s keeps records forever, and team '%s' has a longest retention of %d ms (%s). Use delete or "+
				"compact,delete, or ask an operator for klamm team alter %s --allow-compaction.",
			topic, key, value, t.Name, t.Retention, KeyRetention, t.Name)
	}

	if ms, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); err == nil && 0 <= ms && ms <= t.Retention {
		return nil
	}
	return code.Errorf(code.PolicyViolation,
		"Topic '%s' with %s=%s keeps records for too long: team '%s' has a longest retention of %d ms (%s). Set at most that.",
		topic, key, value, t.Name, t.Retention, KeyRetention)
}

// CheckReplicas returns POLICY_VIOLATION if a topic of the team may not have so few replicas.
func (t Team) CheckReplicas(topic string, replicas int64) error {
	if replicas >= t.Replicas {
		return nil
	}
	return code.Errorf(code.PolicyViolation,
		"Topic '%s' with replication factor %d is below the lowest replication factor of team '%s', which is %d (%s). "+
			"Give it more replicas.",
		topic, replicas, t.Name, t.Replicas, KeyReplicas)
}

// CheckPartitions returns POLICY_VIOLATION if the team may not add partitions to those that it has.
func (t Team) CheckPartitions(topic string, has, adds int64) error {
	if t.Partitions == 0 || has+adds <= t.Partitions {
		return nil
	}
	return code.Errorf(code.PolicyViolation,
		"Team '%s' has %d of its limit of %d partitions (%s), so topic '%s' cannot get %d more. Delete topics, or ask an "+
			"operator to raise the limit.", t.Name, has, t.Partitions, KeyPartitions, topic, adds)
}

// CheckStorage returns POLICY_VIOLATION if topics with so many bytes leave the team no room.
func (t Team) CheckStorage(bytes int64) error {
	if t.Storage == 0 || bytes < t.Storage {
		return nil
	}
	return code.Errorf(code.PolicyViolation,
		"Team '%s' has reached its storage limit of %d bytes (%s): its topics have grown to %d bytes with all replicas. "+
			"Delete topics or records, shorten their retention, or ask an operator to raise the limit. "+
			"A deleted tiered topic counts until it is purged.",
		t.Name, t.Storage, KeyStorage, bytes)
}
