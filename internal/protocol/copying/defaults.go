package copying

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/protocol/tiering"
)

// RetainingKeys returns the keys of the class Retaining, sorted.
func RetainingKeys() []string { return slices.Sorted(maps.Keys(retaining)) }

// BrokerKey returns the broker key that sets the default of a Retaining key at run time.
func BrokerKey(key string) string { return retaining[key] }

// Defaults are what the topics of a restore inherit from their brokers.
type Defaults struct {
	// Old and Here are the defaults of the old brokers and of the new ones, by the keys of topics.
	Old, Here map[string]string
	// Restored is what the restore sets for all brokers, by the keys of brokers.
	Restored map[string]string
}

// Lost returns the Retaining settings that a topic inherited from the old brokers, and will not inherit from the new ones.
// The topic gets them as its own, or a forgotten line in server.properties would delete or refuse its records.
func (d Defaults) Lost(own map[string]string) map[string]string {
	const policy, minLag, maxLag = "cleanup.policy", "min.compaction.lag.ms", "max.compaction.lag.ms"

	lost := map[string]string{}
	for key, brokerKey := range retaining {
		_, isOwn := own[key]
		if old, known := d.Old[key]; known && !isOwn && old != d.Here[key] && d.Restored[brokerKey] == "" {
			lost[key] = old
		}
	}

	effective := map[string]string{policy: "delete"} // older snapshots lack the policy
	maps.Copy(effective, d.Old)
	maps.Copy(effective, own)

	// The brokers' defaults may have changed after the topic was created, to values that no topic may set itself. Those
	// must not keep it from being restored.
	if tiering.Enabled(own) && strings.Contains(lost[policy], "compact") {
		delete(lost, policy)
	}
	if exceeds(effective[minLag], effective[maxLag]) {
		delete(lost, minLag)
		delete(lost, maxLag)
	}

	if !tiering.Enabled(own) && !strings.Contains(effective[policy], "delete") { // retention does not apply
		delete(lost, "retention.ms")
		delete(lost, "retention.bytes")
	}
	return lost
}

// exceeds reports whether both are numbers, and the first is greater.
func exceeds(first, second string) bool {
	a, errA := strconv.ParseInt(first, 10, 64)
	b, errB := strconv.ParseInt(second, 10, 64)
	return errA == nil && errB == nil && a > b
}
