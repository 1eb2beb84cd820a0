package setup

import (
	"math"
	"strconv"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/copying"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// The keys about timestamps. Kafka 3.6 has split keyMaxDifference into the two others.
const (
	keyTimestampType = "message.timestamp.type"
	keyMaxBefore     = "message.timestamp.before.max.ms"
	keyMaxAfter      = "message.timestamp.after.max.ms"
	keyMaxDifference = "message.timestamp.difference.max.ms"
)

// isOptional reports whether a topic may do without a key that the destination refuses.
func isOptional(key string) bool {
	switch key {
	case keyMaxBefore, keyMaxAfter, "max.decompressed.message.bytes": // a Kafka that lacks these limits accepts everything
		return true
	}

	class := copying.ClassOf(key)
	return class != copying.Retaining && class != copying.Mirroring
}

// wantedConfigs returns the keys that the copy of a topic should set. inherited has the values that it gets otherwise, as far
// as they are known.
func wantedConfigs(from *reconcile.State, topic string, inherited reconcile.Values) reconcile.Values {
	own := from.Topics[topic].Configs
	wanted := own.Without(func(key string) bool { return copying.Mirror.Drops(key) || key == keyMaxDifference })

	for _, key := range copying.RetainingKeys() {
		value, known := effective(from, topic, key)
		_, isOwn := own[key]
		if other, ok := inherited[key]; known && (isOwn || !ok || other != value) {
			wanted[key] = value
		}
	}
	return wanted
}

// effective returns the value of a key in the source, in today's terms.
func effective(from *reconcile.State, topic, key string) (string, bool) {
	value, known := from.Effective(topic, key)
	unlimited := !known || value == strconv.FormatInt(math.MaxInt64, 10)
	if difference, old := from.Effective(topic, keyMaxDifference); old && unlimited &&
		(key == keyMaxBefore || key == keyMaxAfter) {
		return difference, true
	}
	return value, known
}

// sourceIDs returns the ids of the topics that a topic is a copy of.
func sourceIDs(t reconcile.Topic) []string {
	return config.SplitList(t.Configs[mirroring.KeySourceIDs])
}

// idOf returns the id of a topic as Kafka prints it, or "" if its cluster is too old to have one.
func idOf(state *reconcile.State, topic string) string {
	if id := state.Details[topic].ID; id != ([16]byte{}) {
		return mirrors.TopicID(id).String()
	}
	return ""
}
